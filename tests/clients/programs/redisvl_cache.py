"""RedisVL: a semantic cache, a message history, a router and an index. `python redisvl_cache.py PORT`"""

import sys
import time

from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.index import SearchIndex
from redisvl.query import CountQuery, FilterQuery, TextQuery, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Geo, GeoRadius, Num, Tag, Text
from redisvl.utils.vectorize import CustomVectorizer

URL = f"redis://127.0.0.1:{sys.argv[1]}"


def embed(text):
    """Stands in for a model: texts that share these words are near."""
    words = ("tea", "coffee", "cat", "dog", "rain", "sun")
    return [float(text.lower().count(word)) for word in words] + [0.1]


OPTIONS = {"vectorizer": CustomVectorizer(embed), "redis_url": URL}


def use_cache():
    options = {"distance_threshold": 0.1, "filterable_fields": [{"name": "user", "type": "tag"}], **OPTIONS}
    cache = SemanticCache("answers", **options)

    def answers(prompt, **more):
        return [hit["response"] for hit in cache.check(prompt, **more)]

    assert answers("How do I brew tea?") == []
    key = cache.store("How do I brew tea?", "With hot water.", metadata={"model": 1},
                      filters={"user": "zoe-1"})
    cache.store("Tea or coffee?", "Both.", filters={"user": "max"})
    cache = SemanticCache("answers", **options)  # compares its schema with FT.INFO
    assert cache.check("Making tea")[0]["metadata"] == {"model": 1}
    assert answers("Making tea", num_results=5, distance_threshold=0.5) == ["With hot water.", "Both."]
    assert answers("Making tea", filter_expression=Tag("user") == "zoe-1") == ["With hot water."]
    assert answers("Making tea", filter_expression=Tag("user") == "max") == []
    cache.update(key, response="With a pot.")
    assert answers("Making tea") == ["With a pot."]
    cache.drop(keys=[key])
    assert answers("Making tea") == []
    key = cache.store("Will it rain?", "Yes.", ttl=1)
    while cache.index.client.exists(key):
        time.sleep(0.05)
    assert answers("Is rain coming?") == []
    cache.clear()
    assert answers("Coffee or tea?") == []
    cache.delete()


def use_history():
    history = SemanticMessageHistory("chat", distance_threshold=0.3, **OPTIONS)
    for text in ("My cat sleeps", "The sun is out", "I want tea"):
        history.add_message({"role": "user", "content": text})
    assert history.get_relevant("Where is the cat?", as_text=True) == ["My cat sleeps"]
    assert history.get_recent(2, as_text=True) == ["The sun is out", "I want tea"]
    history.delete()


def use_router():
    routes = [Route(name="drinks", references=["tea", "tea and coffee"], distance_threshold=0.5),
              Route(name="pets", references=["cat", "cat and dog"], distance_threshold=0.5)]
    router = SemanticRouter("topics", routes=routes, **OPTIONS)
    assert [router(text).name for text in ("More tea", "My cat", "Rain")] == ["drinks", "pets", None]
    router.delete()


def use_index(storage_type):
    vector = {"dims": 7, "algorithm": "hnsw", "distance_metric": "cosine", "datatype": "float32"}
    index = SearchIndex.from_dict({
        "index": {"name": "shop", "prefix": "shop", "storage_type": storage_type},
        "fields": [{"name": "title", "type": "text"}, {"name": "kind", "type": "tag"},
                   {"name": "price", "type": "numeric", "attrs": {"sortable": True}},
                   {"name": "place", "type": "geo"}, {"name": "vector", "type": "vector", "attrs": vector}],
    }, redis_url=URL)
    index.create()
    items = [("green tea", "drink", 3, "7.44,46.95"), ("tea with coffee beans", "drink", 5, "2.35,48.86"),
             ("dog biscuits", "pet food", 9, "7.45,46.95")]
    index.load([{"title": title, "kind": kind, "price": price, "place": place,
                 "vector": OPTIONS["vectorizer"].embed(title, as_buffer=storage_type == "hash")}
                for title, kind, price, place in items])

    def prices(query):
        return [int(hit["price"]) for hit in index.query(query)]

    def nearest(expression):
        return prices(VectorQuery(embed("tea"), "vector", ["price"], expression, ef_runtime=20))

    assert nearest(None) == [3, 5, 9]
    assert nearest((Tag("kind") == "pet food") | (Num("price") < 5)) == [3, 9]
    assert nearest((Text("title") % "bean*") & (Tag("kind") != "pet food")) == [5]
    assert nearest(Geo("place") == GeoRadius(7.44, 46.95, 5, "km")) == [3, 9]
    assert prices(VectorRangeQuery(embed("tea"), "vector", ["price"], distance_threshold=0.5)) == [3, 5]
    assert prices(FilterQuery(Num("price") >= 5, sort_by=("price", "DESC"))) == [9, 5]
    assert prices(TextQuery("tea bean", "title", return_fields=["price"], stopwords=None)) == [5, 3]
    assert index.query(CountQuery(Tag("kind") == "drink")) == 2
    assert SearchIndex.from_existing("shop", redis_url=URL).schema.field_names == index.schema.field_names
    assert index.clear() == 3
    index.delete()


use_cache()
use_history()
use_router()
use_index("hash")
use_index("json")
