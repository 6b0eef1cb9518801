# redis-rb 4 or 5, and Sidekiq, which adds a job instead. The protocol is in tests/cluster/support/counters.py.
require "redis"

client, mode, settings, *words = ARGV
addresses = words.map { |word| word.split(":") }.map { |host, port| { host: host, port: port.to_i } }
host, port = addresses[0].values
timeouts = settings != "timeouts" ? {} : { timeout: 3 }

if client == "Sidekiq"
  require "sidekiq"
  Redis.silence_deprecations = true # Debian's Sidekiq is older than its redis-rb
  Sidekiq.redis = { url: "redis://mymaster", sentinels: addresses, role: :master, **timeouts }
  increment = lambda do |key|
    Sidekiq::Client.push("class" => "Report", "args" => [], "queue" => key.delete_prefix("queue:"))
    Sidekiq.redis { |redis| redis.llen(key) }
  end
else
  require "redis-clustering" if mode == "cluster" && Redis::VERSION >= "5"
  increment = case mode
              when "plain" then Redis.new(host: host, port: port, **timeouts)
              when "sentinel" then Redis.new(url: "redis://mymaster", sentinels: addresses, **timeouts)
              when "cluster"
                Redis::VERSION >= "5" ? Redis::Cluster.new(nodes: addresses, **timeouts) : Redis.new(cluster: addresses, **timeouts)
              end.method(:incr)
end

$stdout.sync = true
$stdin.each_line do |line|
  puts increment.call(line.strip)
rescue StandardError => e
  puts e.inspect.dump
end
