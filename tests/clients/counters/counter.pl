# Perl's Redis. The protocol is in tests/cluster/support/counters.py.
use strict;
use warnings;
use Redis;

my (undef, $mode, $settings, @addresses) = @ARGV;
my %timeouts = $settings ne 'timeouts' ? () : (cnx_timeout => 1, read_timeout => 3);
my $redis;
$SIG{PIPE} = 'IGNORE';
$| = 1;
while (my $key = <STDIN>) {
    chomp $key;
    my $count = eval {
        $redis //= $mode eq 'plain' ? Redis->new(server => $addresses[0], %timeouts)
                                    : Redis->new(sentinels => [@addresses], service => 'mymaster', %timeouts);
        $redis->incr($key);
    };
    print $count // 'error: ' . $@ =~ s/\n/ /gr, "\n";
    next if defined $count;
    undef $redis;
    push @addresses, shift @addresses; # the library tries the next sentinel only if it cannot connect
}
