//! Each row of the manual's table of Terraform's functions gives the result that the row states.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use formwork_core_model::{Expr, Json, Operand, ProjectId, Ref, RefPath, same};
use formwork_forma::package::PackageReader;
use formwork_forma::{FormaError, FormaRequest, evaluate};
use pkl_core::reader::FileReader;
use pkl_core::{Evaluator, ModuleSource};
use serde_json::json;

const PAGE: &str = include_str!("../../../../../docs/reference/terraform-functions.md");

/// The resource that the page refers to. Each property is named by its position in [`referred`].
const DATABASE: &str = r#"
local function ref(at) = new formae.Resolvable { label = "db"; type = "A::B::C"; stack = "other"; property = "\(at)" }
local db = new Dynamic { res = new Dynamic { endpoint = ref(0); subnets = ref(1) } }
"#;

struct Row {
    pkl: &'static str,
    result: Json,
}

fn rows() -> Vec<Row> {
    let lines = PAGE.lines().filter_map(|line| line.strip_prefix("| `")?.strip_suffix("` |"));
    lines
        .map(|line| {
            let cells: Vec<&'static str> = line.split("` | `").collect();
            assert_eq!(cells.len(), 3, "{line}");
            Row { pkl: cells[1], result: serde_json::from_str(cells[2]).unwrap() }
        })
        .collect()
}

/// The content of the page's first code block in a language.
fn block(language: &str) -> &'static str {
    let (_, rest) = PAGE.split_once(&format!("```{language}\n")).unwrap();
    rest.split_once("```").unwrap().0
}

/// The value that the page assumes for a reference.
fn referred(reference: &Ref) -> Operand {
    let RefPath::Property(path) = &reference.path else { panic!("{reference:?}") };
    let values = [json!("db.test:5432"), json!(["s2", "s1"])];
    Operand::Known(values[path.segments()[0].position().unwrap()].clone())
}

/// Evaluates the rows as the outputs of a forma, each encoded as JSON.
fn outputs(rows: &[Row]) -> Vec<Expr> {
    let members: Vec<String> =
        rows.iter().enumerate().map(|(index, row)| format!("o{index} = formae.json({})", row.pkl)).collect();
    let text = format!(
        "amends \"formae:/forma.pkl\"\n{}{DATABASE}\
         forma {{ new formae.Stack {{ label = \"s\"; outputs {{\n{}\n}} }} }}\n",
        block("pkl").replace("@formae/", "formae:/"),
        members.join("\n")
    );
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("main.pkl");
    std::fs::write(&file, text).unwrap();
    std::fs::write(directory.path().join("hello.tftpl"), block("text")).unwrap();
    let evaluator = Evaluator::builder().files(FileReader::new()).module_reader(PackageReader).build();
    let module = ModuleSource::file(&file).unwrap();
    let project = ProjectId::from("p");
    let request =
        FormaRequest { module: &module, base: None, project: &project, drawn: None, expander: None };
    match evaluate(&evaluator, &request) {
        Ok((forma, _)) => forma.stacks[0].outputs.values().cloned().collect(),
        Err(FormaError::Invalid(invalid)) => panic!("{:#?}", invalid.found),
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn each_row_of_the_table_of_functions_gives_its_result() {
    let rows = rows();
    // A row that is laid out differently would otherwise be skipped.
    assert_eq!(rows.len(), PAGE.lines().filter(|line| line.starts_with("| `")).count());
    let outputs = outputs(&rows);
    assert_eq!(outputs.len(), rows.len());
    for (row, output) in rows.iter().zip(&outputs) {
        let encoded = match output {
            Expr::Leaf(leaf) => leaf.computed(&referred),
            plain => plain.as_plain().cloned(),
        };
        let Some(Json::String(text)) = encoded else { panic!("`{}` gives {output:?}", row.pkl) };
        let value: Json = serde_json::from_str(&text).unwrap();
        assert!(same(&value, &row.result), "`{}` gives {value}", row.pkl);
    }
}
