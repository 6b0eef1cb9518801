# redis-rb, set up to read from a replica. `replica_redis.rb SENTINEL-PORT KEY...`: see test_replica_clients.py.
require "redis"

sentinels = [{ host: "127.0.0.1", port: ARGV.shift.to_i }]
role = Redis::VERSION.start_with?("4.") ? :slave : :replica
redis = Redis.new(url: "redis://any", sentinels: sentinels, role: role)
puts redis.role.first, ARGV.map { |key| redis.get(key) }.join(" ")
