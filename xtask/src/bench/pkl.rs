//! Benchmarks Formwork's Pkl evaluator against the official one, timing whole processes in the same run.
//!
//! The programs are generated here, and both evaluators must print the same bytes. A *forma* is a Pkl file that
//! declares resources.

use super::options::PERFORMANCE;
use super::{Options, millis, run_in};
use crate::{TaskError, root};
use pkl_corpus::Oracle;
use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

/// How often a short program is run.
const RUNS: usize = 21;
/// How often a program is run that takes the official binary over a tenth of a second.
const RUNS_OF_LONG_PROGRAMS: usize = 5;
/// How often growth is measured.
const ROUNDS: usize = 9;
/// Modules of the schema package, and properties of the class in each.
const MODULES: usize = 250;
const PROPERTIES: usize = 19;
/// Resources of the forma, each of another module.
const RESOURCES: usize = 10;

/// A row of the report: a program, and the performance goal for it.
struct Row {
    title: &'static str,
    program: Program,
    goal: &'static str,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Program {
    /// A program with this text.
    Alone(&'static str),
    /// Objects of the schema package that is generated for the benchmark.
    Against,
    /// A forma that uses `@formae`, with this many resources.
    Resources(usize),
}

const ROWS: &[Row] = &[
    Row {
        title: "trivial module", program: Program::Alone("name = \"Dodo\"\n"), goal: "≤ 6 ms, ≤ 20 MB"
    },
    Row {
        title: "100,000 typed objects",
        program: Program::Alone(
            "class Bird {\n  name: String\n  age: Int(isPositive)\n  tags: List<String> = List(\"bird\")\n}\nbirds = IntSeq(1, 100000).map((i) -> new Bird { name = \"bird \\(i)\"; age = i }).toList()\n",
        ),
        goal: "≥ 4×",
    },
    Row {
        title: "`Mapping` of 100,000 entries",
        program: Program::Alone(
            "birds = new Mapping<String, Int> { for (i in IntSeq(1, 100000)) { [\"bird \\(i)\"] = i } }\n",
        ),
        goal: "≥ 4×",
    },
    Row {
        title: "1,000 objects nested 20 deep",
        program: Program::Alone(
            "function nest(depth: Int, i: Int): Dynamic =\n  if (depth == 0) new Dynamic { value = i } else new Dynamic { inside = nest(depth - 1, i) }\nnests { for (i in IntSeq(1, 1000)) { nest(20, i) } }\n",
        ),
        goal: "≥ 4×",
    },
    Row {
        title: "100,000 amendments of an object",
        program: Program::Alone(
            "class Bird { name: String = \"Dodo\"; age: Int = 1; twice: Int = age * 2 }\nbase: Bird = new {}\nbirds { for (i in IntSeq(1, 100000)) { (base) { age = i } } }\n",
        ),
        goal: "≥ 4×",
    },
    Row {
        title: "200,000 string operations",
        program: Program::Alone(
            "lengths = IntSeq(1, 100000).fold(0, (sum, i) -> sum + \"bird \\(i)\".toUpperCase().replaceAll(\"BIRD\", \"egg\").length)\n",
        ),
        goal: "≥ 4×",
    },
    Row {
        title: "fib(25)",
        program: Program::Alone(
            "function fib(n: Int): Int = if (n < 2) n else fib(n - 1) + fib(n - 2)\nresult = fib(25)\n",
        ),
        goal: "≥ 4×",
    },
    Row {
        title: "fib(30)",
        program: Program::Alone(
            "function fib(n: Int): Int = if (n < 2) n else fib(n - 1) + fib(n - 2)\nresult = fib(30)\n",
        ),
        goal: "≥ 0.5×",
    },
    Row {
        title: "100,000 appends to a string",
        program: Program::Alone("result = IntSeq(1, 100000).fold(\"\", (text, i) -> text + \"x\").length\n"),
        goal: "≤ 50 ms",
    },
    Row {
        title: "4,750 annotated properties of 250 modules, reflected",
        program: Program::Alone(REFLECTED),
        goal: "≤ 75 ms",
    },
    Row {
        title: "10 objects of those modules and their hints, without `@formae`",
        program: Program::Against,
        goal: "≥ 10×",
    },
    Row {
        title: "forma of 1,000 resources, each with a reference",
        program: Program::Resources(1000),
        goal: "to 10,000 no worse than N log N",
    },
    Row {
        title: "forma of 10,000 resources, each with a reference",
        program: Program::Resources(10_000),
        goal: "≤ 1 s, ≤ 400 MB; official ≤ 5 s",
    },
];

/// A program that reflects on every property of the generated package.
const REFLECTED: &str = "import \"pkl:reflect\"\nimport \"hints.pkl\"\nlocal modules = import*(\".formwork-schemas/*.pkl\")\ntypes = modules.toMap().mapValues((_, it) ->\n  reflect.Module(it).classes.mapValues((_, type) ->\n    type.properties.mapValues((name, property) ->\n      \"\\(property.docComment ?? \"\") \\(property.annotations.filter((a) -> a is hints.FieldHint).map((a) -> a.required).join(\",\"))\")))\n";

/// The text of a forma before and after its number of subnets. Its `amends` and imports are prepended.
const NETWORK: [&str; 2] = [
    r#"local network = new net.Network { label = "network"; range = "10.0.0.0/8" }
forma {
  new formae.Stack { label = "stack" }
  new formae.Target { label = "target"; config = new net.Config { region = "north" } }
  network
  for (i in IntSeq(1, "#,
    r#")) {
    new net.Subnet { label = "subnet\(i)"; networkId = network.res.networkId; range = "10.0.\(i).0/24" }
  }
}
"#,
];

/// The types of that forma. Their import is prepended.
const NET: &str = r#"class Config {
  hidden region: String
  fixed Type: String = "NET"
  fixed Region: String = region
}
class NetworkResolvable extends formae.Resolvable {
  hidden type = "NET::Core::Network"
  hidden networkId: NetworkResolvable = (this) { property = "NetworkId" }
}
@formae.ResourceHint { type = "NET::Core::Network"; identifier = "$.NetworkId" }
class Network extends formae.Resource {
  @formae.FieldHint { createOnly = true }
  range: String
  hidden res: NetworkResolvable = let (self = this) new { label = self.label; stack = self.stack?.label }
}
@formae.ResourceHint { type = "NET::Core::Subnet"; identifier = "$.SubnetId" }
class Subnet extends formae.Resource {
  @formae.FieldHint { createOnly = true }
  networkId: String|formae.Resolvable
  @formae.FieldHint
  range: String
}
"#;

const FORMA: &str = "local function namesOf(it: hints.Resource): List<String> =\n  reflect.Class(it.getClass()).properties.filter((_, property) ->\n    property.annotations.any((a) -> a is hints.FieldHint && a.required)).keys.toList()\nforma {\n  for (it in resources) {\n    [it.label] { type = it.kind; properties = it; required = namesOf(it) }\n  }\n}\nmodules = import*(\"schema/*.pkl\").length\n";

/// Six more resources than the four of the cloud's own forma.
const MORE_THINGS: &str = r#"amends "main.pkl"
import "schema/queue/thing2.pkl"
import "schema/database/thing3.pkl"
import "schema/network/thing4.pkl"
import "schema/identity/thing5.pkl"
import "schema/stream/thing6.pkl"
import "schema/cache/thing7.pkl"
forma {
  new thing2.Thing2 { label = "queue"; thingName = "queue" }
  new thing3.Thing3 { label = "database"; thingName = "database" }
  new thing4.Thing4 { label = "network"; thingName = "network" }
  new thing5.Thing5 { label = "identity"; thingName = "identity" }
  new thing6.Thing6 { label = "stream"; thingName = "stream" }
  new thing7.Thing7 { label = "cache"; thingName = "cache" }
}
"#;

const HINTS: &str = "module schema.hints\nopen class FieldHint extends Annotation { required: Boolean = false; createOnly: Boolean = false }\nopen class ResourceHint extends Annotation { type: String }\nabstract class Resource {\n  hidden label: String\n  fixed hidden kind: String\n}\n";

/// Measures every row.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &[])?;
    let ours = options.formwork()?;
    let oracle = Oracle::find(&root())?;
    let directory = super::home()?;
    write_package(directory.path())?;
    let mut report = String::from(
        "| `eval -f json`, whole process, median | Formwork | official 0.30.2 | speedup | peak memory (Formwork, official) | goal |\n|---|---|---|---|---|---|\n",
    );
    let mut formae = Vec::new();
    for (number, row) in ROWS.iter().enumerate() {
        eprintln!("xtask: {}", row.title);
        let name = format!("row{number}.pkl");
        write_file(&directory.path().join(&name), &program(row))?;
        let measure = |flags| compare(&ours, oracle.binary(), directory.path(), &name, flags);
        let (mine, official) = measure(&["--no-cache"])?;
        // These files are run again below, to measure growth.
        if let Program::Resources(count) = row.program {
            formae.push((count, name.clone()));
        }
        line(&mut report, row.title, &mine, &official, row.goal);
        if row.program == Program::Alone(REFLECTED) {
            let (mine, official) = measure(&[])?;
            line(&mut report, "the same, with cached syntax trees", &mine, &official, "≤ 25 ms");
        }
    }
    let cloud = super::schemas::cloud::package();
    write_file(&cloud.directory.path().join("more.pkl"), MORE_THINGS)?;
    let (mine, official) =
        compare(&ours, oracle.binary(), cloud.directory.path(), "more.pkl", &["--no-cache"])?;
    line(
        &mut report,
        "forma of 10 resources with `@formae` and a generated schema of 250 modules",
        &mine,
        &official,
        "≥ 10×",
    );
    report.push_str(&slope(&ours, oracle.binary(), directory.path(), &formae)?);
    print!("{report}");
    options.fill(PERFORMANCE, "pkl", &format!("\n{}", without_goals(&report)))
}

/// The report's table without its last column, which is for developers.
pub(super) fn without_goals(report: &str) -> String {
    let rows = report.lines().filter_map(|row| row.strip_suffix('|')?.rsplit_once('|'));
    rows.map(|(cells, _)| cells).fold(String::new(), |table, cells| table + cells + "|\n")
}

/// Measures every row with two builds of `formwork`, in turns. Fails if the second is over 15 % slower in any.
pub(crate) fn against(before: &Path, after: &Path) -> Result<(), TaskError> {
    let directory = super::home()?;
    write_package(directory.path())?;
    let cloud = super::schemas::cloud::package();
    write_file(&cloud.directory.path().join("more.pkl"), MORE_THINGS)?;
    // Each row is a title, a directory, a file, and whether the cache of syntax trees is off.
    let mut rows = vec![(
        "forma of 10 resources with a generated schema",
        cloud.directory.path(),
        "more.pkl".to_owned(),
        true,
    )];
    for (number, row) in ROWS.iter().enumerate() {
        let name = format!("row{number}.pkl");
        write_file(&directory.path().join(&name), &program(row))?;
        rows.push((row.title, directory.path(), name.clone(), true));
        if row.program == Program::Alone(REFLECTED) {
            rows.push(("the same, with cached syntax trees", directory.path(), name, false));
        }
    }
    // Each build has its own home, and so its own cache of syntax trees.
    let homes = [super::home()?, super::home()?];
    let mut slower = Vec::new();
    for (title, place, name, is_uncached) in rows {
        let mut arguments = vec!["pkl", "eval", "-f", "json", &name];
        arguments.extend(is_uncached.then_some("--no-cache"));
        let mut ratios = Vec::new();
        for _ in 0..RUNS {
            let (_, first) = run_in(before, &arguments, place, homes[0].path())?;
            ratios.push(run_in(after, &arguments, place, homes[1].path())?.1.div_duration_f64(first));
        }
        ratios.sort_unstable_by(f64::total_cmp);
        println!("{:+6.1} %  {title}", (ratios[RUNS / 2] - 1.0) * 100.0);
        slower.extend((ratios[RUNS / 2] > 1.15).then_some(title));
    }
    if slower.is_empty() {
        return Ok(());
    }
    Err(TaskError::Failed {
        command: "bench pkl-compare".to_owned(),
        stderr: format!("slower: {}", slower.join("; ")),
    })
}

/// Appends a row to the report's table.
pub(super) fn line(report: &mut String, title: &str, mine: &Cost, official: &Cost, goal: &str) {
    let ratio = official.time.as_secs_f64() / mine.time.as_secs_f64();
    let time = millis(mine.time);
    let other = millis(official.time);
    let memory = megabytes(mine.memory);
    let others = megabytes(official.memory);
    let _ = writeln!(report, "| {title} | {time} | {other} | {ratio:.1}× | {memory}, {others} | {goal} |");
}

/// A sentence on how time grows with the number of resources, from the first of `formae` (counts and files) to the
/// last.
fn slope(
    ours: &Path,
    official: &Path,
    directory: &Path,
    formae: &[(usize, String)],
) -> Result<String, TaskError> {
    let [(few, small), .., (many, large)] = formae else { return Ok(String::new()) };
    // The first row is the trivial module, whose time is the cost of starting.
    let programs = ["row0.pkl", small, large];
    let mine = growth(ours, &["pkl", "eval", "--no-cache"], directory, programs)?;
    let theirs = growth(official, &["eval"], directory, programs)?;
    #[expect(clippy::cast_precision_loss, reason = "there are thousands of them")]
    let [few, many] = [*few, *many].map(|count| count as f64);
    let linearithmic = many * many.ln() / (few * few.ln());
    Ok(format!(
        "\nFrom {few} to {many} resources the time beyond that of a trivial module grows {mine:.1}-fold with Formwork, \
         {theirs:.1}-fold with the official evaluator. N log N would be {linearithmic:.1}-fold.\n",
    ))
}

/// How much longer a large program takes than a small one, both beyond a trivial one: the median of several rounds.
/// Each round runs all three, for a machine's speed may change between one row of the table and the next.
fn growth(
    binary: &Path,
    command: &[&str],
    directory: &Path,
    [trivial, small, large]: [&str; 3],
) -> Result<f64, TaskError> {
    let time = |name: &str| {
        let arguments = [command, &["-f", "json", name]].concat();
        run_in(binary, &arguments, directory, directory).map(|(_, took)| took)
    };
    let mut ratios = Vec::new();
    for _ in 0..ROUNDS {
        let start = time(trivial)?;
        ratios.push(time(large)?.saturating_sub(start).div_duration_f64(time(small)?.saturating_sub(start)));
    }
    ratios.sort_unstable_by(f64::total_cmp);
    Ok(ratios[ROUNDS / 2])
}

/// The time and memory of an evaluation.
pub(super) struct Cost {
    /// The median.
    pub(super) time: Duration,
    /// The peak resident memory, in bytes.
    pub(super) memory: u64,
}

/// Evaluates a file with both binaries in turns, and returns Formwork's cost and the official one's. `flags` go to
/// Formwork only.
pub(super) fn compare(
    ours: &Path,
    official: &Path,
    directory: &Path,
    name: &str,
    flags: &[&str],
) -> Result<(Cost, Cost), TaskError> {
    let arguments = ["eval", "-f", "json", name];
    let mine = [&["pkl"][..], &arguments, flags].concat();
    // The first runs compare the outputs, and decide how many runs are timed.
    let (expected, first) = run_in(official, &arguments, directory, directory)?;
    let (given, _) = run_in(ours, &mine, directory, directory)?;
    if given != expected {
        let stderr = "the output differs from the official evaluator's".to_owned();
        return Err(TaskError::Failed { command: format!("formwork {}", mine.join(" ")), stderr });
    }
    let runs = if first < Duration::from_millis(100) { RUNS } else { RUNS_OF_LONG_PROGRAMS };
    let mut left = Vec::new();
    let mut right = Vec::new();
    for _ in 0..runs {
        left.push(run_in(ours, &mine, directory, directory)?.1);
        right.push(run_in(official, &arguments, directory, directory)?.1);
    }
    left.sort_unstable();
    right.sort_unstable();
    let cost = |binary, arguments: &[&str], times: &[Duration]| -> Result<Cost, TaskError> {
        Ok(Cost { time: times[runs / 2], memory: peak_memory(binary, arguments, directory)? })
    };
    Ok((cost(ours, &mine, &left)?, cost(official, &arguments, &right)?))
}

/// Runs a process, and polls the kernel's high-water mark of its memory until it exits.
fn peak_memory(binary: &Path, arguments: &[&str], directory: &Path) -> Result<u64, TaskError> {
    let failed =
        |source| TaskError::Run { command: format!("{} {}", binary.display(), arguments.join(" ")), source };
    let mut process = Command::new(binary)
        .args(arguments)
        .current_dir(directory)
        .env_clear()
        .env("HOME", directory)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map_err(failed)?;
    let status = format!("/proc/{}/status", process.id());
    let mut peak = 0;
    while process.try_wait().map_err(failed)?.is_none() {
        let text = std::fs::read_to_string(&status).unwrap_or_default();
        let line = text.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let kibibytes = line.and_then(|line| line.trim().strip_suffix(" kB")?.parse::<u64>().ok());
        peak = kibibytes.map_or(peak, |kibibytes| kibibytes << 10);
    }
    Ok(peak)
}

fn megabytes(bytes: u64) -> String {
    format!("{} MB", bytes.div_ceil(1_000_000))
}

/// The source of a row's program.
fn program(row: &Row) -> String {
    match row.program {
        Program::Alone(text) => text.to_owned(),
        Program::Against => forma_against_modules(),
        Program::Resources(count) => {
            let package = package();
            let [before, after] = NETWORK;
            format!(
                "amends \"{package}/forma.pkl\"\nimport \"{package}/formae.pkl\"\nimport \"net.pkl\"\n{before}{count}{after}"
            )
        }
    }
}

/// A program that instantiates classes from across the generated package, and reflects on their hints.
fn forma_against_modules() -> String {
    let chosen = (0..MODULES).step_by(MODULES / RESOURCES);
    let mut text = String::from("import \"pkl:reflect\"\nimport \"hints.pkl\"\n");
    for module in chosen.clone() {
        let _ = writeln!(text, "import \".formwork-schemas/r{module:03}.pkl\"");
    }
    text.push_str("local resources: Listing<hints.Resource> = new {\n");
    for module in chosen {
        let _ = writeln!(
            text,
            "  new r{module:03}.R {{ label = \"r{module:03}\"; property0 = \"value {module}\"; property1 = {module} }}"
        );
    }
    text + "}\n" + FORMA
}

/// The URI of the `@formae` package's sources.
fn package() -> String {
    format!("file://{}", root().join("crates/languages/forma/pkl").display())
}

/// Writes the package of modules, each with a class of annotated properties.
fn write_package(directory: &Path) -> Result<(), TaskError> {
    write_file(&directory.join("hints.pkl"), HINTS)?;
    let net = format!("module net\nimport \"{}/formae.pkl\"\n{NET}", package());
    write_file(&directory.join("net.pkl"), &net)?;
    let schema = directory.join(".formwork-schemas");
    std::fs::create_dir(&schema)
        .map_err(|source| TaskError::File { path: schema.display().to_string(), source })?;
    for module in 0..MODULES {
        write_file(&schema.join(format!("r{module:03}.pkl")), &schema_module(module))?;
    }
    Ok(())
}

/// The source of one generated module, whose properties cycle through four types.
fn schema_module(module: usize) -> String {
    let mut text = format!(
        "module schema.r{module:03}\nimport \"../hints.pkl\"\n@hints.ResourceHint {{ type = \"Example::R{module:03}\" }}\nclass R extends hints.Resource {{\n  fixed kind = \"Example::R{module:03}\"\n"
    );
    for number in 0..PROPERTIES {
        let (ty, value) = match number % 4 {
            0 => ("String(length < 64)", format!("\"value {number}\"")),
            1 => ("Int(isBetween(0, 1000))", number.to_string()),
            2 => ("Boolean", "true".to_owned()),
            _ => ("Listing<String>", "new { \"item\" }".to_owned()),
        };
        let _ = writeln!(
            text,
            "  /// Property {number}.\n  @hints.FieldHint {{ required = {} }}\n  property{number}: {ty} = {value}",
            number % 3 == 0
        );
    }
    text + "}\n"
}

pub(super) fn write_file(path: &Path, text: &str) -> Result<(), TaskError> {
    std::fs::write(path, text).map_err(|source| TaskError::File { path: path.display().to_string(), source })
}
