// Highlights Pkl and HCL, which mdBook does not know, and lets the title of a group in the navigation unfold it.

/** A string that ends with its opening quotes. Its interpolations may contain other strings. */
function quoted(quotes, interpolation) {
  return { className: "string", begin: quotes, end: quotes, contains: [interpolation, hljs.BACKSLASH_ESCAPE] };
}

hljs.registerLanguage("pkl", () => {
  const parentheses = { begin: /\(/, end: /\)/, contains: ["self"] };
  const interpolation = { className: "subst", begin: /\\\(/, end: /\)/, contains: [parentheses] };
  return {
    keywords: {
      keyword:
        "abstract amends as class const else extends fixed for function hidden if import in is let local module new " +
        "open outer read super this throw trace typealias when",
      literal: "true false null",
    },
    contains: [
      hljs.C_LINE_COMMENT_MODE,
      hljs.C_BLOCK_COMMENT_MODE,
      { className: "string", begin: /#+"/, end: /"#+/ },
      quoted('"""', interpolation),
      quoted('"', interpolation),
      { className: "meta", begin: /@[\w.]+/ },
      { className: "type", begin: /\b[A-Z]\w*/ },
      hljs.C_NUMBER_MODE,
    ],
  };
});

hljs.registerLanguage("hcl", () => ({
  aliases: ["tf"],
  keywords: { keyword: "for in if", literal: "true false null" },
  contains: [
    hljs.HASH_COMMENT_MODE,
    hljs.C_LINE_COMMENT_MODE,
    hljs.C_BLOCK_COMMENT_MODE,
    quoted('"', { className: "subst", begin: /\$\{/, end: /\}/ }),
    { className: "keyword", begin: /^ *\w+(?= +["{])/ },
    hljs.C_NUMBER_MODE,
  ],
}));

for (const block of document.querySelectorAll("code.language-pkl, code.language-hcl, code.language-tf")) {
  hljs.highlightBlock(block);
}

for (const title of document.querySelectorAll(".chapter-link-wrapper > span")) {
  title.addEventListener("click", () => title.closest("li").classList.toggle("expanded"));
}
