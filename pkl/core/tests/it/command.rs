//! Modules that extend `pkl:Command`.

use pkl_core::command::{CommandOutput, OptionKind};
use pkl_core::{Error, Evaluator, ModuleSource};

const FEED: &str = r#"
extends "pkl:Command"
options: Options
class Options {
  /// How many seeds.
  seeds: Int(this > 0)
  @BooleanFlag { shortName = "w" }
  water: Boolean = true
  rings: Map<String, Int>
  @Flag { convert = module.convertDuration }
  pause: Duration?
  @Argument
  birds: List<"owl" | "jay">
}
output { text = options.toMap().values.join(" ") }
"#;

fn run(texts: [&[&str]; 5]) -> Result<CommandOutput, Error> {
    let texts = texts.map(|texts| texts.iter().map(ToString::to_string).collect()).to_vec();
    Evaluator::builder().build().session(&ModuleSource::text(FEED), |session| {
        let command = session.command()?;
        session.run_command(&[(&command, texts)], "file:///")
    })
}

#[test]
fn options_are_described() {
    let command = Evaluator::builder().build().session(&ModuleSource::text(FEED), |session| {
        let options = session.command()?.options;
        Ok(options
            .into_iter()
            .map(|option| (option.kind, option.is_required, option.is_multiple, option.short, option.help))
            .collect::<Vec<_>>())
    });
    let expected = [
        (OptionKind::Flag, true, false, None, Some("How many seeds.".to_owned())),
        (OptionKind::Switch, false, false, Some('w'), None),
        (OptionKind::Flag, false, true, None, None),
        (OptionKind::Flag, false, false, None, None),
        (OptionKind::Argument, false, true, None, None),
    ];
    assert_eq!(command.expect("it is a command"), expected);
}

#[test]
fn texts_become_values_of_the_declared_types() {
    let output = run([&["3"], &[], &["a=1", "b=2"], &["2min"], &["owl", "jay"]]).expect("it runs");
    assert_eq!(
        String::from_utf8_lossy(&output.bytes),
        r#"3 true Map("a", 1, "b", 2) 2.min List("owl", "jay")"#
    );
}

#[test]
fn a_text_that_does_not_fit_is_an_error() {
    let message = |texts| run(texts).expect_err("it is refused").message;
    assert!(message([&["many"], &[], &[], &[], &[]]).contains("many"));
    assert!(message([&["0"], &[], &[], &[], &[]]).contains("this > 0"));
    assert!(message([&["1"], &[], &[], &[], &["cat"]]).contains("cat"));
}

#[test]
fn another_module_is_no_command() {
    let result = Evaluator::builder()
        .build()
        .session(&ModuleSource::text("x = 1"), |session| session.command().map(drop));
    assert!(result.expect_err("it is refused").message.contains("is not a command"));
}
