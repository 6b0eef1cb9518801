// The theme passes each query through this function. It writes the words as tools/site_search.py does in the index,
// and drops the search library's operators: to it, --memory would mean "without memory".
window.__search = {
  transform(query) {
    const words = (query.match(/\w+([.-]+\w+)*/g) ?? []).map((word) => word.replaceAll("-", "\u2011"));
    // The theme takes the last word as a beginning. Whole words weigh more, so that GET comes before GETBIT.
    return [...words.map((word) => `${word}^999`), ...words.slice(-1)].join(" ");
  },
};
