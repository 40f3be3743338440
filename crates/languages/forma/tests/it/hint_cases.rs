//! Reads the cases in `tests/hints/`: broken formae, their hints, and the edits that those spell out. The tests of the
//! binary use them too.
//!
//! A case is a paragraph of lines that each begin with a key:
//!
//! | Key | Meaning |
//! |---|---|
//! | `forma:` | The top-level members, `\|>>`, and the items of `forma { }`. ` NL ` is a line break. |
//! | `amends:` | The same, for a forma that amends its base. |
//! | `says:` | A part of what the source gets now. Its first diagnostic with this text is the one that is followed. |
//! | `edit:` | `OLD => NEW`. `«1»` is the first code that the hint quotes, and `«1\|x»` has `x` for its placeholder. |
//! | `gives:` | A part of the forma's JSON. The source has neither an error nor a warning now. |

/// The abbreviations in a case.
const SHORT: [(&str, &str); 5] = [
    ("NOTE_B", r#"local b = new vault.Note { label = "b" }"#),
    ("PASSWORD", r#"local pw = new vault.Password { label = "pw" }"#),
    ("NOTE{", r#"new vault.Note { label = "a"; "#),
    ("GATE{", r#"new mesh.Gate { label = "g"; "#),
    (" NL ", "\n"),
];

/// A broken forma, and the way to a correct one.
pub(crate) struct Case {
    pub(crate) source: String,
    /// The keys and values of its further lines.
    pub(crate) steps: Vec<(String, String)>,
}

/// A text without abbreviations.
pub(crate) fn expanded(text: &str) -> String {
    SHORT.iter().fold(text.to_owned(), |text, (short, long)| text.replace(short, long))
}

/// The whole source of a forma that `amends` or `extends` its base.
pub(crate) fn source(keyword: &str, case: &str) -> String {
    let case = expanded(case);
    let (top, items) = case.split_once("|>>").expect("a case has two parts");
    let mesh = if case.contains("mesh") { "; import \"fixtures/mesh.pkl\"" } else { "" };
    format!(
        "{keyword} \"formae:/forma.pkl\"\nimport \"formae:/formae.pkl\"\nimport \"fixtures/cloud.pkl\"\n\
         import \"fixtures/vault.pkl\"{mesh}\n{top}\nforma {{\n  new formae.Stack {{ label = \"s\" }}\n  \
         new formae.Target {{ label = \"t\"; config = new cloud.Config {{ region = \"eu\" }} }}\n  {items}\n}}\n"
    )
}

/// All cases below the forma crate's folder `tests`.
pub(crate) fn cases(tests: &std::path::Path) -> Vec<Case> {
    let entries = std::fs::read_dir(tests.join("hints")).expect("a folder");
    let mut files: Vec<_> = entries.map(|entry| entry.expect("an entry").path()).collect();
    files.sort();
    let mut cases = Vec::new();
    for file in files {
        let text = std::fs::read_to_string(file).expect("a text");
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            match line.split_once(": ").expect("a key and a value") {
                ("forma", case) => cases.push(Case { source: source("extends", case), steps: Vec::new() }),
                ("amends", case) => cases.push(Case { source: source("amends", case), steps: Vec::new() }),
                (key, value) => {
                    cases.last_mut().expect("a case").steps.push((key.to_owned(), value.to_owned()));
                }
            }
        }
    }
    cases
}
