//! Large loops in Pkl that must neither copy their collections nor keep their garbage, beside the official evaluator.

use super::Options;
use super::options::PERFORMANCE;
use super::pkl::{compare, line, without_goals, write_file};
use crate::{TaskError, root};
use pkl_corpus::Oracle;

const PROGRAMS: [(&str, &str); 5] = [
    (
        "`keys` of a `Mapping` of 40,000 entries, 40,000 times",
        r#"local hosts = new Mapping { for (i in IntSeq(1, 40000)) { ["h\(i)"] = i } }
known = IntSeq(1, 40000).toList().count((i) -> hosts.keys.contains("h\(i)"))"#,
    ),
    (
        "`Map.remove` of 40,000 keys",
        r#"local all = IntSeq(1, 40000).toList().toMap((i) -> "h\(i)", (i) -> i)
left = IntSeq(2, 40000).fold(all, (rest, i) -> rest.remove("h\(i)")).length"#,
    ),
    (
        "`Map.put` of 80,000 values into 20,000 groups",
        r#"groups = IntSeq(1, 80000).fold(Map(), (acc, i) ->
  let (key = "g\(i % 20000)") acc.put(key, (acc.getOrNull(key) ?? List()).add(i))).length"#,
    ),
    (
        "10,000 different patterns with a Unicode class",
        r##"hits = IntSeq(1, 10000).toList().count((i) -> "n\(i)-db".matches(Regex(#"(?i)n\#(i)-[\w\p{L}]{1,63}"#)))"##,
    ),
    (
        "10,000,000 short-lived objects",
        r#"class Host { name: String; tags: Dynamic = new { label = name } }
letters = IntSeq(1, 10000000).fold(0, (sum, i) -> sum + new Host { name = "h\(i)" }.tags.label.length)"#,
    ),
];

/// Measures every loop. Fails if one takes more than twice the official time or memory.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &[])?;
    let ours = options.formwork()?;
    let oracle = Oracle::find(&root())?;
    let directory = super::home()?;
    let mut report = String::from(
        "| `eval -f json`, whole process, median | Formwork | official 0.30.2 | speedup | peak memory (Formwork, official) | goal |\n|---|---|---|---|---|---|\n",
    );
    let mut missed = Vec::new();
    for (title, program) in PROGRAMS {
        write_file(&directory.path().join("loop.pkl"), program)?;
        let (mine, official) =
            compare(&ours, oracle.binary(), directory.path(), "loop.pkl", &["--no-cache"])?;
        line(&mut report, title, &mine, &official, "≥ 0.5×, at most twice the memory");
        if mine.time > official.time * 2 || mine.memory > official.memory * 2 {
            missed.push(title);
        }
    }
    print!("{report}");
    options.fill(PERFORMANCE, "loop", &format!("\n{}", without_goals(&report)))?;
    if missed.is_empty() {
        return Ok(());
    }
    Err(TaskError::Failed {
        command: "bench pkl-growth".to_owned(),
        stderr: format!("missed: {}", missed.join("; ")),
    })
}
