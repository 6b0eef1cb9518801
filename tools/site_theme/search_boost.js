// tools/site_search.py appends this to the theme's worker. Before version 8.3, the theme ignores the boost of a section.
{
  const add = lunr.Builder.prototype.add;
  lunr.Builder.prototype.add = function (section) {
    add.call(this, section, { boost: section.boost });
  };
}
