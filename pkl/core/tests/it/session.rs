//! The session API: values as handles, and places.

use pkl_core::reader::{Allowed, FileReader, file_uri};
use pkl_core::{Error, Evaluator, Limits, ModuleSource, Session};
use pkl_data::tree::{ClassName, Tree};

fn with<T: Send>(text: &str, work: impl FnOnce(&mut Session<'_, '_>) -> Result<T, Error> + Send) -> T {
    let module = ModuleSource::Text { uri: "file:///birds.pkl".to_owned(), text: text.to_owned() };
    Evaluator::builder().build().session(&module, work).expect("the program is right")
}

#[test]
fn properties_are_read_one_by_one() {
    let name = with("bird { name = \"Dodo\"; bad = throw(\"never read\") }", |session| {
        let bird = session.property(session.module(), "bird")?;
        let name = session.property(bird, "name")?;
        assert!(session.find_property(bird, "nothing")?.is_none());
        session.export(name)
    });
    assert_eq!(name, Tree::string("Dodo"));
}

#[test]
fn an_error_leaves_the_session_usable() {
    let value = with("a = throw(\"no\")\nb = 2", |session| {
        let module = session.module();
        assert_eq!(session.property(module, "a").expect_err("it throws").message, "no");
        assert_eq!(session.property(module, "a").expect_err("it throws again").message, "no");
        let b = session.property(module, "b")?;
        session.export(b)
    });
    assert_eq!(value, Tree::Int(2));
}

#[test]
fn classes_are_named_with_their_module() {
    let classes = with("class Bird\na = new Bird {}\nb = 1", |session| {
        let a = session.property(session.module(), "a")?;
        let b = session.property(session.module(), "b")?;
        Ok((session.class_of(a)?, session.class_of(b)?, session.class_of(session.module())?))
    });
    assert_eq!(classes.0, ClassName::new("birds", "Bird").into());
    assert_eq!(classes.1, ClassName::new("pkl.base", "Int").into());
    assert_eq!(classes.2, ClassName::module("birds").into());
}

#[test]
fn functions_and_methods_are_called() {
    let value = with("add = (a, b) -> a + b\nfunction twice(x) = x + x", |session| {
        let add = session.property(session.module(), "add")?;
        let a = session.string("a");
        let b = session.string("b");
        let sum = session.call(add, &[a, b])?;
        let twice = session.call_method(session.module(), "twice", &[sum])?;
        session.export(twice)
    });
    assert_eq!(value, Tree::string("abab"));
}

#[test]
fn a_place_is_that_of_the_last_amendment() {
    let program = "class Bird {\n  name = \"a\"\n  age = 1\n}\nfirst = new Bird {\n  name = \"b\"\n}\nlast = (first) {\n  name = \"c\"\n}";
    let (name, age) = with(program, |session| {
        let last = session.property(session.module(), "last")?;
        Ok((session.place(last, "name"), session.place(last, "age")))
    });
    let name = name.expect("the name has a place");
    assert_eq!(name.place.line, 9);
    assert_eq!(name.overridden.iter().map(|place| place.line).collect::<Vec<_>>(), [6, 2]);
    assert_eq!(age.expect("the age has a place").place.line, 3);
}

/// A network in which there is one host.
struct Web;

impl pkl_core::host::ModuleReader for Web {
    fn scheme(&self) -> &'static str {
        "https"
    }

    fn read(&self, uri: &str) -> Result<String, pkl_core::host::ReadError> {
        match uri {
            "https://example.com/birds/dodo.pkl" => {
                Ok("import \"name.pkl\" as other\nname = other.value".to_owned())
            }
            "https://example.com/birds/name.pkl" => Ok("value = \"Dodo\"".to_owned()),
            _ => Err(pkl_core::host::ReadError::NotFound),
        }
    }
}

#[test]
fn a_host_may_give_a_client_for_the_network() {
    let module = ModuleSource::text("bird = import(\"https://example.com/birds/dodo.pkl\").name");
    let read = |evaluator: Evaluator| evaluator.evaluate_expression(&module, "bird");
    assert_eq!(
        read(Evaluator::builder().module_reader(Web).build()).expect("it is there"),
        Tree::string("Dodo")
    );
    let without = read(Evaluator::builder().build()).expect_err("there is no network");
    assert_eq!(without.code, pkl_core::ErrorCode::NotFound);
    let allowed = Allowed::patterns(["repl:", r"https://[^/]+/birds/d"]).expect("patterns");
    let confined = read(Evaluator::builder().module_reader(Web).allowed_modules(allowed).build());
    assert_eq!(confined.expect_err("the second module isn't allowed").code, pkl_core::ErrorCode::NotAllowed);
}

#[test]
fn a_module_given_as_text_must_be_allowed_too() {
    let allowed = Allowed::patterns(["file:"]).expect("a pattern");
    let evaluator = Evaluator::builder().allowed_modules(allowed).build();
    let error = evaluator.output_text(&ModuleSource::text("x = 1")).expect_err("it isn't allowed");
    assert_eq!(error.code, pkl_core::ErrorCode::NotAllowed);
}

#[test]
fn files_are_in_the_order_of_the_program() {
    let module = ModuleSource::text(
        "output { files { [\"z\"] { text = \"1\" }; [\"a/b\"] { text = \"2\" }; [\"m\"] { text = \"3\" } } }",
    );
    let files = Evaluator::builder().build().output_files(&module).expect("the program is right");
    let paths: Vec<&str> = files.iter().map(|(path, _)| path.as_str()).collect();
    assert_eq!(paths, ["z", "a/b", "m"]);
}

#[test]
fn an_evaluator_that_ends_drops_its_readers() {
    struct Held(std::sync::Arc<()>);

    impl pkl_core::host::ModuleReader for Held {
        fn scheme(&self) -> &'static str {
            "held"
        }

        fn read(&self, _uri: &str) -> Result<String, pkl_core::host::ReadError> {
            Ok(format!("count = {}", std::sync::Arc::strong_count(&self.0)))
        }
    }

    let held = std::sync::Arc::new(());
    let evaluator = Evaluator::builder().module_reader(Held(std::sync::Arc::clone(&held))).build();
    let value = evaluator.evaluate_expression(&ModuleSource::Uri("held:it".to_owned()), "count");
    assert_eq!(value.expect("it is well formed"), Tree::Int(2));
    evaluator.end();
    assert_eq!(std::sync::Arc::strong_count(&held), 1);
}

#[test]
fn a_mistake_that_two_modules_make_is_shown_in_the_one_that_was_read() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/corpus/reflection/annotations_alike/main.pkl");
    let both = r#"List(import("first.pkl"), import("second.pkl"))"#;
    let text = format!(
        "import \"pkl:reflect\"\nsize = {both}.map((it) -> reflect.Class(it.Wrong).annotations.first).last.size"
    );
    let module = ModuleSource::Text { uri: file_uri(path.as_ref()).expect("the path is absolute"), text };
    let error = Evaluator::builder()
        .files(FileReader::new())
        .build()
        .output_text(&module)
        .expect_err("it is no number");
    let is_in = |name| error.trace.iter().any(|frame| frame.place.uri.ends_with(name));
    assert!(is_in("second.pkl") && !is_in("first.pkl"), "{error}");
}

#[test]
fn a_doc_comment_that_is_read_often_takes_its_memory_once() {
    let text = format!(
        "import \"pkl:reflect\"\nclass Bird {{\n/// {}\nsong: String\n}}\n\
         local song = reflect.Class(Bird).properties[\"song\"]\n\
         all = IntSeq(1, 5000).fold(true, (all, _) -> all && song.docComment != null)",
        "la".repeat(5000)
    );
    let evaluator = Evaluator::builder().limits(Limits { memory: 4 << 20, ..Limits::default() }).build();
    assert_eq!(evaluator.output_text(&ModuleSource::text(text)).expect("there is room"), "all = true\n");
}

#[test]
fn a_probe_is_bounded_and_leaves_the_evaluation_as_it_was() {
    let text = "local function fib(n) = if (n < 2) n else fib(n - 1) + fib(n - 2)\n\
                local quick = fib(5)\nlocal endless = fib(90)\nlocal large = \"x\".repeat(100000000)\n\
                local outside = read?(\"prop:name\")\nslow = fib(25)";
    with(text, |session| {
        let module = session.module();
        let mut outcomes = Vec::new();
        for definition in
            session.definitions(module).iter().filter(|definition| &*definition.name != "output")
        {
            assert!(definition.value.is_none(), "nothing has read `{}`", definition.name);
            let failure = session.probe(definition).err().map_or("", |error| error.code.as_str());
            outcomes.push(format!("{} {failure}", definition.name));
        }
        outcomes.sort();
        let limited = |name: &str| format!("{name} limit-exceeded");
        let expected = [
            limited("endless"),
            limited("large"),
            "outside not-allowed".into(),
            "quick ".into(),
            limited("slow"),
        ];
        assert_eq!(outcomes, expected);
        let slow = session.property(module, "slow")?;
        assert_eq!(session.text_of(slow)?, "75025");
        Ok(())
    });
}

#[test]
fn a_watch_notes_its_names_and_nulls() {
    let text = "class Bird { name = \"Dodo\"; age = 3; nest = null }\nlocal bird = new Bird {}\n\
                all { a = bird.name; b = bird.age; c = bird.nest ?? 1 }";
    let reads = with(text, |session| {
        session.watch(&["name"]);
        let all = session.property(session.module(), "all")?;
        session.export(all)?;
        let reads = session.watched_reads().into_iter();
        Ok(reads.map(|read| (read.name.to_string(), read.is_whole_value, read.is_null)).collect::<Vec<_>>())
    });
    assert_eq!(reads, [("name".to_owned(), true, false), ("nest".to_owned(), false, true)]);
}
