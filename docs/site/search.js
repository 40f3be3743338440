// Ranks the sections of mdBook's search index. The build appends this file to that index.
//
// mdBook's own ranking treats all pages alike, ignores the order of words, and splits only at spaces and hyphens, so it
// misses `prevent_destroy` in `lifecycle.prevent_destroy`. This one is BM25 over words and pairs of adjacent words.

/** The first pattern that matches a section's address gives its weight. */
const PAGE_WEIGHTS = [
  [/^CHANGELOG/, 0.3],
  [/^errors\//, 0.35],
  [/^UPGRADING/, 0.4],
  [/^how-to\/coming-from-terraform/, 1.35],
  // These pages use all of Terraform's words, but only to describe a migration.
  [/^how-to\/(import-terraform|run-terraform|leave-formwork)/, 0.75],
  [/^reference\/terraform-(import|modules)/, 0.6],
  [/^(how-to\/|reference\/(forma-in-brief|terraform-functions))/, 1],
  [/^(tutorial\/|concepts\/|glossary)/, 0.9],
  [/^reference\//, 0.75],
  [/./, 0.55],
];
/** Further factors, by the part of the navigation that lists the page. */
const PART_WEIGHTS = { "For plugin authors": 0.7, "For AI agents": 0.5 };
/** Terraform's words and Formwork's. A query is searched in both. */
const SYNONYMS = [
  [/ (count|for_each) /, "loops"],
  [/ prevent_destroy /, "protect"],
  [/ ignore_changes /, "ignoreChanges"],
  [/ create_before_destroy /, "replaceOrder"],
  [/ depends_on /, "dependsOn"],
  [/ taint /, "--replace"],
  [/ -target /, "--only"],
  [/ workspaces? /, "environments"],
  [/ (remote state|backend) /, "share the state"],
  [/ (terraform_)?remote_state /, "outputs of another stack"],
  [/ provider alias(es)? /, "targets"],
  [/ sensitive /, "secret"],
  [/ manually /, "by hand"],
];
/** For a section that has the query letter for letter, such as `locals` and not only `local`. */
const EXACT_WEIGHT = 1.6;
const HEADING_WEIGHT = 0.7;
const PAGE_TITLE_WEIGHT = 0.4;
const PAIR_WEIGHT = 0.6;
const HITS_PER_PAGE = 3;
/** Shorter than the usual list, since `for`, `let`, `when` and `if` are words of Pkl. */
const STOP_WORDS = new Set("a an and are be can do does how i is it my of that the to what with".split(" "));

const stems = new Map();

function stem(word) {
  if (!stems.has(word)) stems.set(word, elasticlunr.stemmer(word));
  return stems.get(word);
}

function wordsOf(text) {
  const words = text.toLowerCase().match(/\w+/g) ?? [];
  return words.filter((word) => !STOP_WORDS.has(word)).map(stem);
}

/** Stems between spaces, so that a search for " state mv " finds only whole, adjacent words. */
function spaced(words) {
  return ` ${words.join(" ")} `;
}

/** The words as they are written, with their hyphens. */
function spellingOf(text) {
  return spaced(text.toLowerCase().match(/[\w-]+/g) ?? []);
}

/** The title of the part that lists each page, by the page's full address. */
function partsOfPages() {
  const parts = new Map();
  let part;
  for (const entry of document.querySelectorAll(".chapter .part-title, .chapter a[href]")) {
    if (entry.href) parts.set(entry.href, part);
    else part = entry.textContent;
  }
  return parts;
}

function prepare(doc, parts) {
  const [page] = window.search.doc_urls[doc.id].split("#");
  const [, pageWeight] = PAGE_WEIGHTS.find(([pattern]) => pattern.test(page));
  const part = parts.get(new URL(path_to_root + page, location.href).href);
  const trail = doc.breadcrumbs.split(" » ");
  return {
    doc: { ...doc, breadcrumbs: [...new Set(trail)].join(" » ") },
    page,
    weight: pageWeight * (PART_WEIGHTS[part] ?? 1),
    pageTitle: spaced(wordsOf(trail.at(-2) ?? "")),
    heading: spaced(wordsOf(doc.title)),
    spelling: spellingOf(`${doc.title} ${doc.body}`),
    text: spaced(wordsOf(`${doc.title} ${doc.body}`)),
  };
}

/** The words of a query, and its pairs of words, as patterns for `spaced` text. */
function termsOf(query, sections) {
  const occurs = (pattern) => sections.some((section) => section.text.includes(pattern));
  // A name such as `remote_state` that no page has is searched as its parts.
  const words = wordsOf(query).flatMap((word) => (occurs(` ${word}`) ? word : wordsOf(word.replaceAll("_", " "))));
  return {
    // A word that no page has may be unfinished.
    words: words.map((word) => (occurs(spaced([word])) ? spaced([word]) : ` ${word}`)),
    pairs: words.slice(1).map((word, index) => spaced([words[index], word])),
  };
}

/** Each section's score for one term. Rare terms count more, and repetition counts less in a long section. */
function scoresOf(term, sections) {
  const counts = sections.map((section) => section.text.split(term).length - 1);
  const rarity = Math.log(1 + sections.length / (1 + counts.filter(Boolean).length));
  const averageLength = sections.reduce((sum, section) => sum + section.text.length, 0) / sections.length;
  return sections.map((section, index) => {
    let score = counts[index] / (counts[index] + 0.7 + (0.2 * section.text.length) / averageLength);
    if (section.heading.includes(term)) score += HEADING_WEIGHT;
    else if (section.pageTitle.includes(term)) score += PAGE_TITLE_WEIGHT;
    return rarity * score;
  });
}

/** Each section's score for a query, from 0 to 1. */
function relevance(query, sections) {
  const { words, pairs } = termsOf(query, sections);
  const wordScores = words.map((word) => scoresOf(word, sections));
  const pairScores = pairs.map((pair) => scoresOf(pair, sections));
  const spelling = spellingOf(query);
  const scores = sections.map((section, index) => {
    const total = (terms) => terms.reduce((sum, term) => sum + term[index], 0);
    const shareOfWords = wordScores.filter((word) => word[index] > 0).length / words.length;
    const exactness = section.spelling.includes(spelling) ? EXACT_WEIGHT : 1;
    return section.weight * exactness * shareOfWords * (total(wordScores) + PAIR_WEIGHT * total(pairScores));
  });
  const best = Math.max(...scores);
  return scores.map((score) => (best > 0 ? score / best : 0));
}

/** The query in Formwork's words, or an empty one if it has none of Terraform's. */
function translate(query) {
  const spelling = spellingOf(query);
  const translated = SYNONYMS.reduce((text, [pattern, ours]) => text.replace(pattern, ` ${ours} `), spelling);
  return translated === spelling ? "" : translated;
}

function rank(query, sections) {
  const asTyped = relevance(query, sections);
  const translated = relevance(translate(query), sections);
  const hits = sections.map(({ doc, page }, index) => ({
    ref: doc.id,
    doc,
    page,
    score: asTyped[index] + translated[index],
  }));
  const shown = new Map();
  return hits
    .filter((hit) => hit.score > 0)
    .toSorted((first, second) => second.score - first.score)
    .filter(({ page }) => {
      shown.set(page, (shown.get(page) ?? 0) + 1);
      return shown.get(page) <= HITS_PER_PAGE;
    });
}

elasticlunr.Index.load = (index) => {
  const parts = partsOfPages();
  const sections = Object.values(index.documentStore.docs).map((doc) => prepare(doc, parts));
  return { search: (query) => rank(query, sections) };
};
