// StackExchange.Redis, which keeps its default timeouts. The protocol is in tests/cluster/support/counters.py.
using System;
using StackExchange.Redis;

var list = string.Join(",", args[3..]);
var connection = args[1] == "sentinel" ? ConnectionMultiplexer.Connect(list + ",serviceName=mymaster")
                                       : ConnectionMultiplexer.Connect(list);
while (Console.ReadLine() is { } key)
{
    try
    {
        Console.WriteLine(connection.GetDatabase().StringIncrement(key));
    }
    catch (Exception error)
    {
        Console.WriteLine($"{error.GetType().Name}: {error.Message.ReplaceLineEndings(" ")}");
    }
}
