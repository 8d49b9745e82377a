// Adjusts the search of mdBook.
'use strict';

// Ranks search results by the part of the manual too. mdBook scores only the words of a section, so a common word such
// as "docker" would first list the many short sections about lints, and only then the guide.
{
  const WEIGHTS = [
    [/^(start|guide)\//, 1.5],
    // These pages repeat the words of the others, or are not meant for users.
    [/^(start\/concepts|reference\/lints|internals\/|CHANGELOG|CONTRIBUTING)|\/index\.html/, 0.4],
  ];
  const weigh = url => WEIGHTS.reduce((product, [pattern, weight]) => (pattern.test(url) ? product * weight : product), 1);
  const search = elasticlunr.Index.prototype.search;
  elasticlunr.Index.prototype.search = function (...query) {
    const results = search.apply(this, query);
    for (const result of results) result.score *= weigh(window.search.doc_urls[result.ref]);
    return results.sort((a, b) => b.score - a.score);
  };
}

// Hides words such as "a" and "the" from mdBook. Its index ignores them, but "a" would highlight every word that starts
// with this letter.
{
  const { get, set } = Object.getOwnPropertyDescriptor(HTMLInputElement.prototype, 'value');
  Object.defineProperty(document.getElementById('mdbook-searchbar'), 'value', {
    get() {
      return get.call(this).split(' ').filter(word => elasticlunr.stopWordFilter(word.toLowerCase())).join(' ');
    },
    set,
  });
}
