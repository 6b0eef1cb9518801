<?php
// phpredis and Predis. The protocol is in tests/cluster/support/counters.py.
[, $client, $mode, $settings] = $argv;
$addresses = array_slice($argv, 4);
$hasTimeouts = $settings === 'timeouts';

function phpredis($mode, $addresses, $timeout, $quick)
{
    if ($mode === 'cluster') {
        return new RedisCluster(null, $addresses, $timeout, $timeout);
    }
    [$host, $port] = $mode === 'plain' ? explode(':', $addresses[0]) : master($addresses, $quick);
    $redis = new Redis();
    $redis->connect($host, $port, $timeout, null, 0, $timeout);
    return $redis;
}

// phpredis leaves it to the program to try one sentinel after the other.
function master($addresses, $quick)
{
    foreach ($addresses as $address) {
        [$host, $port] = explode(':', $address);
        try {
            return (new RedisSentinel($host, $port, $quick, null, 0, $quick))->getMasterAddrByName('mymaster');
        } catch (RedisException) {
            continue;
        }
    }
    throw new RedisException('no sentinel answers');
}

function predis($mode, $addresses, $query)
{
    require_once 'Predis/autoload.php';
    $urls = array_map(fn ($address) => "tcp://$address$query", $addresses);
    parse_str(ltrim($query, '?'), $parameters);
    return match ($mode) {
        'plain' => new Predis\Client($urls[0]),
        'sentinel' => new Predis\Client($urls, ['replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => $parameters]),
        'cluster' => new Predis\Client($urls, ['cluster' => 'redis', 'parameters' => $parameters]),
    };
}

error_reporting(E_ERROR); // Debian's Predis is older than its PHP
while (($line = fgets(STDIN)) !== false) {
    try {
        $redis ??= $client === 'Predis' ? predis($mode, $addresses, $hasTimeouts ? '?timeout=1&read_write_timeout=3' : '')
                                        : phpredis($mode, $addresses, ...($hasTimeouts ? [3, 0.5] : [0, 0]));
        echo json_encode($redis->incr(trim($line))), "\n";
    } catch (Exception $error) {
        $redis = null; // as the next request of a web server would connect anew
        echo json_encode($error->getMessage()), "\n";
    }
}
