# Dalli. Its text protocol is the meta protocol, which it has from version 3.2. The protocol of this driver is in
# tests/cluster/support/counters.py.
require "dalli"

_, protocol, _, *servers = ARGV
Dalli.logger.level = Logger::FATAL
cache = Dalli::Client.new(servers, protocol: protocol == "text" ? :meta : :binary, socket_timeout: 3)

$stdout.sync = true
$stdin.each_line do |line|
  count = 1
  stored = cache.cas(line.strip) { |old| { count: count += old[:count] } }
  stored = cache.add(line.strip, { count: count }) if stored.nil?
  puts stored ? count : "not stored"
rescue StandardError => e
  puts e.inspect.dump
end
