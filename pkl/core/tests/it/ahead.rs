//! Modules that a pattern found, most of which another thread reads: what comes of them is the same.

use pkl_core::host::{Listed, ModuleReader, ReadError};
use pkl_core::reader::Allowed;
use pkl_core::{Error, Evaluator, ModuleSource};
use std::sync::{Arc, Mutex};

const MODULES: usize = 200;

/// One of each other kind of declaration, and enough bytes for the trees to be kept.
const REST: &str = "typealias Several<Item> = List<Item>
local function twice(number: Int): Int = number * 2
function numbers(): Several<Int> = List(x, twice(x))
hidden nest { eggs = numbers() }
";

/// `many:/m000.pkl` and so on.
#[derive(Clone)]
struct Many {
    is_local: bool,
    /// A module that can't be parsed, and one that isn't there.
    broken: Option<usize>,
    missing: Option<usize>,
    /// The threads that read, by the module.
    read: Arc<Mutex<Vec<(String, String)>>>,
}

impl Many {
    fn new(is_local: bool) -> Self {
        Self { is_local, broken: None, missing: None, read: Arc::default() }
    }

    fn text(&self, source: &str) -> Result<String, Error> {
        self.allowed(source, Allowed::All)
    }

    fn allowed(&self, source: &str, allowed: Allowed) -> Result<String, Error> {
        let builder = Evaluator::builder().module_reader(self.clone()).allowed_modules(allowed);
        builder.build().output_text(&ModuleSource::text(source))
    }

    /// How many modules were read, and whether another thread than the evaluation's read one.
    fn reads(&self) -> (usize, bool) {
        let read = self.read.lock().expect("nobody panics with it");
        (read.len(), read.iter().any(|(thread, _)| thread != "pkl"))
    }
}

impl ModuleReader for Many {
    fn scheme(&self) -> &'static str {
        "many"
    }

    fn is_local(&self) -> bool {
        self.is_local
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        let thread = std::thread::current().name().unwrap_or_default().to_owned();
        self.read.lock().expect("nobody panics with it").push((thread, uri.to_owned()));
        let number: usize =
            uri["many:/m".len()..uri.len() - ".pkl".len()].parse().map_err(|_| ReadError::NotFound)?;
        if self.missing == Some(number) {
            return Err(ReadError::NotFound);
        }
        let broken = if self.broken == Some(number) { "class {" } else { "" };
        Ok(format!("class C{number} {{ n: Int = {number} }}\n{broken}\nx = new C{number} {{}}.n\n{REST}"))
    }

    fn list(&self, _: &str) -> Result<Vec<Listed>, ReadError> {
        let listed = |number| Listed { name: format!("m{number:03}.pkl"), is_directory: false };
        Ok((0..MODULES).map(listed).collect())
    }
}

const SUM: &str = r#"sum = import*("many:/*.pkl").toMap().values.fold(0, (sum, m) -> sum + m.x)"#;

#[test]
fn all_modules_are_what_they_are() {
    for is_local in [false, true] {
        let many = Many::new(is_local);
        let sum = MODULES * (MODULES - 1) / 2;
        assert_eq!(many.text(SUM).expect("nothing is wrong"), format!("sum = {sum}\n"));
        let (reads, elsewhere) = many.reads();
        assert!(reads >= MODULES, "{reads}");
        assert!(is_local || !elsewhere, "a reader that isn't local is not asked ahead");
    }
}

#[test]
fn one_module_of_many_is_all_that_is_read() {
    let many = Many::new(true);
    let one = r#"x = import*("many:/*.pkl")["many:/m117.pkl"].x"#;
    assert_eq!(many.text(one).expect("nothing is wrong"), "x = 117\n");
    assert_eq!(many.reads(), (1, false));
}

#[test]
fn errors_are_those_of_the_program() {
    for (broken, missing) in [(Some(150), None), (None, Some(150)), (Some(1), Some(MODULES - 1))] {
        let error = |is_local| {
            let many = Many { broken, missing, ..Many::new(is_local) };
            let error = many.text(SUM).expect_err("a module can't be loaded");
            let places: Vec<_> =
                error.trace.iter().map(|frame| (frame.place.uri.clone(), frame.place.line)).collect();
            (error.message, places)
        };
        assert_eq!(error(true), error(false));
    }
}

#[test]
fn what_may_not_be_loaded_is_not_read() {
    let many = Many::new(true);
    let allowed = Allowed::Prefixes(vec!["repl:".to_owned(), "many:/m00".to_owned()]);
    let error = many.allowed(SUM, allowed).expect_err("not all modules are allowed");
    assert!(error.message.contains("many:/m010.pkl"), "{}", error.message);
    let read = many.read.lock().expect("nobody panics with it");
    assert!(read.iter().all(|(_, uri)| uri.starts_with("many:/m00")), "{read:?}");
}

#[test]
fn kept_trees_serve_evaluations_that_run_at_once() {
    let evaluator = |kept| Evaluator::builder().module_reader(Many::new(true)).keep(kept).build();
    let module = ModuleSource::text(SUM.replace("m.x", "m.nest.eggs.last"));
    let check = |evaluator: &Evaluator| {
        let text = evaluator.output_text(&module).expect("nothing is wrong");
        assert_eq!(text, format!("sum = {}\n", MODULES * (MODULES - 1)));
    };
    let first = evaluator(Vec::new());
    check(&first);
    let later = evaluator(first.kept().expect("much was parsed"));
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| check(&later));
        }
    });
    assert!(later.kept().is_none(), "the modules were not parsed again");
}
