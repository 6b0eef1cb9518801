<?php
// PHP's extension memcached. The protocol is in tests/cluster/support/counters.py.
$cache = new Memcached();
$cache->setOptions([
    Memcached::OPT_BINARY_PROTOCOL => $argv[2] === 'binary',
    Memcached::OPT_LIBKETAMA_COMPATIBLE => true,
    Memcached::OPT_REMOVE_FAILED_SERVERS => true,
    Memcached::OPT_SERVER_FAILURE_LIMIT => 1,
    Memcached::OPT_DEAD_TIMEOUT => 5,
    Memcached::OPT_CONNECT_TIMEOUT => 1000,
]);
$cache->addServers(array_map(fn ($address) => explode(':', $address), array_slice($argv, 4)));

while (($line = fgets(STDIN)) !== false) {
    $key = trim($line);
    $old = $cache->get($key, null, Memcached::GET_EXTENDED);
    $new = ['count' => $old ? $old['value']['count'] + 1 : 1];
    $stored = $old ? $cache->cas($old['cas'], $key, $new) : $cache->add($key, $new);
    echo $stored ? $new['count'] : $cache->getResultMessage(), "\n";
}
