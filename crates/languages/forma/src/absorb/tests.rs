use super::*;
use crate::package::PackageReader;
use formwork_core_model::{Amendment, DriftedProperty, Unabsorbed};
use pkl_core::ModuleSource;
use pkl_core::reader::FileReader;
use serde_json::json;

const SCHEMA: &str = r#"import "formae:/formae.pkl"
class Rule extends formae.SubResource {
  @formae.FieldHint { outputField = "From" } from: Int(this < 100)
  @formae.FieldHint weight: Float?
}
@formae.ResourceHint { type = "T::A::Thing"; identifier = "id" }
class Thing extends formae.Resource {
  fixed hidden type: String = "T::A::Thing"
  @formae.FieldHint text: Any?
  @formae.FieldHint other: Any?
  @formae.FieldHint size: Int? = 1
  @formae.FieldHint { outputField = "Rules" } rules: Listing<Rule>?
  @formae.FieldHint {
    outputTransformation = (it) -> it.toMap().entries.map((e) -> Map("K", e.key, "V", e.value))
  }
  tags: Mapping<String, String>?
}
"#;

const HEAD: &str = r#"amends "formae:/forma.pkl"
import "formae:/formae.pkl"
import "formae:/ext/random.pkl"
import "schema.pkl" as s
forma {
new formae.Stack { label = "s" }
new formae.Target { label = "t"; config = new Dynamic { type = "T" } }
"#;

struct Project {
    directory: tempfile::TempDir,
    evaluator: Evaluator,
    drafts: Drafts,
}

impl Project {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let drafts = Drafts::default();
        std::fs::write(directory.path().join("schema.pkl"), SCHEMA).unwrap();
        let builder =
            Evaluator::builder().module_reader(drafts.over(FileReader::new())).module_reader(PackageReader);
        let builder = builder.properties([("given".to_owned(), "x".to_owned())]);
        Self { directory, evaluator: crate::library::add_to(builder).build(), drafts }
    }

    /// Absorbs the changes and returns the edited listing, or the first obstacle. A change without an
    /// amendment means that the resource was deleted.
    fn absorbed(&self, listed: &str, changes: &[(&str, Option<Amendment>)]) -> Result<String, Obstacle> {
        let Self { directory, evaluator, drafts } = self;
        drafts.set(std::iter::empty());
        let file = directory.path().join("main.pkl");
        std::fs::write(&file, format!("{HEAD}{listed}\n}}")).unwrap();
        let module = &ModuleSource::file(&file).unwrap();
        let request = FormaRequest {
            module,
            base: Some(directory.path()),
            project: &"p".into(),
            drawn: None,
            expander: None,
        };
        let (forma, _) = &evaluate(evaluator, &request).unwrap();
        let drifted: Vec<_> =
            changes.iter().map(|(label, amendment)| drifted(forma, label, amendment.clone())).collect();
        let absorbed = absorb(Editable { forma, request, evaluator, drafts }, &drifted, &|_| Ok(())).unwrap();
        match absorbed.outcomes.into_iter().find_map(|outcome| outcome.refusal) {
            Some(refusal) => Err(refusal.obstacle),
            None => Ok(absorbed.files[0]
                .after
                .strip_prefix(HEAD)
                .unwrap()
                .strip_suffix("\n}")
                .unwrap()
                .to_owned()),
        }
    }
}

fn drifted(forma: &Forma, label: &str, amendment: Option<Amendment>) -> Drifted {
    let index = forma.resources.iter().position(|resource| resource.label.as_str() == label).unwrap();
    let drift = amendment.map_or(Unabsorbed::Gone, |amendment| {
        let Segment::Key(name) = amendment.path.segments()[0].clone() else {
            panic!("a path begins with a name")
        };
        Unabsorbed::Changed(vec![DriftedProperty { name, conflict: false, amendments: vec![amendment] }])
    });
    let declared = declared(forma)["Resources"][index]["Properties"].take();
    Drifted { stack: Some("s".into()), label: label.into(), type_name: "T::A::Thing".into(), declared, drift }
}

/// An amendment at a path whose segments have spaces between them.
fn op(op: &str, path: &str, value: impl Into<Json>) -> Amendment {
    let path: Json =
        path.split(' ').map(|segment| segment.parse::<u64>().map_or(json!(segment), Json::from)).collect();
    serde_json::from_value(json!({ "op": op, "path": path, "value": value.into() })).unwrap()
}

fn thing(members: &str) -> String {
    format!("new s.Thing {{\n  label = \"a\"\n  {}\n}}", members.replace('\n', "\n  "))
}

#[test]
fn a_value_is_edited_in_the_style_and_with_the_types_that_it_has() {
    let project = Project::new();
    let rule = json!({ "From": 2 });
    for (before, amendment, after) in [
        ("text  =  1 // why", op("replace", "text", "\\(x)"), r#"text  =  "\\(x)" // why"#),
        ("local n = 1\ntext = n", op("replace", "text", 2), "local n = 2\ntext = n"),
        (
            "text = \"\"\"\n  a\n  \"\"\"",
            op("replace", "text", "\"b\"\nc"),
            "text = \"\"\"\n  \"b\"\n  c\n  \"\"\"",
        ),
        ("text = 1", op("replace", "size", 2), "text = 1\nsize = 2"),
        ("size = 2", op("remove", "size", ()), "size = null"),
        ("text = 1\n// why", op("remove", "text", ()), "// why"),
        ("rules {}", op("add", "Rules 0", rule.clone()), "rules {\n  new {\n    from = 2\n  }\n}"),
        (
            "rules { new s.Rule { from = 1 } }",
            op("add", "Rules 0", rule),
            "rules { new s.Rule { from = 2 }; new s.Rule { from = 1 } }",
        ),
        (
            "rules { new { from = 1 + 1 } }",
            op("add", "Rules 0 weight", 3),
            "rules { new { from = 1 + 1; weight = 3.0 } }",
        ),
        (r#"tags { ["a"] = "b" }"#, op("replace", "tags 0 V", "c"), r#"tags { ["a"] = "c" }"#),
        (
            "text = new Listing { ...List(1); 2 }",
            op("replace", "text 1", 3),
            "text = new Listing { ...List(1); 3 }",
        ),
        ("text = 1; other = random.id(18)", op("replace", "text", 2), "text = 2; other = random.id(18)"),
    ] {
        assert_eq!(project.absorbed(&thing(before), &[("a", Some(amendment))]), Ok(thing(after)));
    }
}

#[test]
fn what_is_more_than_data_of_one_property_is_refused() {
    let project = Project::new();
    let shared = || Obstacle::Shared("a.other".to_owned());
    for (written, path, obstacle) in [
        ("text = 1 + 1", "text", Obstacle::Computed),
        (r#"text = read("prop:given")"#, "text", Obstacle::Parameter),
        (r#"text = if (false) read("a.txt").text else 1 + 1"#, "text", Obstacle::File),
        ("text = if (1 < 2) 1 else 1", "text", Obstacle::EqualBranches),
        ("text = if (1 < 2) 2 - 1 else 1", "text", Obstacle::Computed),
        (r#"text = formae.value("x").opaque"#, "text", Obstacle::Secret),
        (r#"text = formae.value("x").setOnce"#, "text", Obstacle::SetOnce),
        ("text = 1; other = text", "text", shared()),
        (r#"text = 1; other = formae.value("\(text)").opaque"#, "text", shared()),
        ("text = List(1, /* why */ 2)", "text 0", Obstacle::Commented),
        ("rules { for (n in List(1, 2)) { new { from = n } } }", "Rules 0 From", Obstacle::Generated),
        ("rules { new { from = 1 } }", "Rules 0 From", Obstacle::Invalid),
    ] {
        assert_eq!(
            project.absorbed(&thing(written), &[("a", Some(op("replace", path, 100)))]),
            Err(obstacle),
            "{written}"
        );
    }
}

#[test]
fn shared_code_is_edited_only_if_all_that_share_it_changed_alike() {
    let project = Project::new();
    let listed = r#"for (it in List("a", "b")) { new s.Thing { label = it; size = 2 } }"#;
    let size = |label, size: u8| (label, Some(op("replace", "size", size)));
    assert_eq!(project.absorbed(listed, &[size("a", 3), size("b", 3)]), Ok(listed.replace('2', "3")));
    let shared = Err(Obstacle::Shared("b.size".to_owned()));
    assert_eq!(project.absorbed(listed, &[size("a", 3)]), shared);
    assert_eq!(project.absorbed(listed, &[size("a", 3), size("b", 4)]), shared);
    assert_eq!(project.absorbed(listed, &[("a", None)]), Err(Obstacle::Generated));
}

#[test]
fn many_different_changes_of_one_literal_are_refused_without_an_evaluation_each() {
    let listed = r#"for (it in IntSeq(1, 20)) { new s.Thing { label = "t\(it)"; size = 0 } }"#;
    let labels: Vec<String> = (1..=20).map(|number| format!("t{number}")).collect();
    let changes: Vec<_> = labels
        .iter()
        .zip(1..)
        .map(|(label, size)| (label.as_str(), Some(op("replace", "size", size))))
        .collect();
    assert_eq!(Project::new().absorbed(listed, &changes), Err(Obstacle::Contested));
}

#[test]
fn all_removals_from_a_body_or_a_module_share_one_list() {
    let locals: Vec<String> =
        (0..50).map(|at| format!("local t{at} = new Dynamic {{ label = {at} }}\n")).collect();
    let names: Vec<String> = (0..50).map(|at| format!("t{at}")).collect();
    let text = format!("{}forma {{ {} }}", locals.concat(), names.join("; "));
    let syntax = Syntax::parse(0, text.as_str().into());
    let mut edits = Vec::new();
    for (at, (start, _)) in text.match_indices("label").enumerate() {
        let own = syntax.removal_edits(syntax.site(start.try_into().unwrap()).unwrap().body).unwrap();
        assert!(
            matches!(own[..], [Edit::Remove(_, entry), Edit::Remove(_, local)] if entry == at && local == at)
        );
        edits.extend(own);
    }
    let address = |edit: &Edit| match edit {
        Edit::Remove(list, _) => Some(std::rc::Rc::as_ptr(list)),
        _ => None,
    };
    let lists: std::collections::BTreeSet<_> = edits.iter().filter_map(address).collect();
    assert_eq!((edits.len(), lists.len()), (100, 2));
}

#[test]
fn what_is_gone_is_undeclared_unless_it_is_needed() {
    let project = Project::new();
    let refers =
        thing(r#"text = new formae.Resolvable { label = "b"; type = "T::A::Thing"; property = "id" }"#);
    let last = r#"new s.Thing { label = "c" }"#;
    let listed = format!("local b = new s.Thing {{ label = \"b\" }}\nb\n{refers}\n{last}");
    assert_eq!(project.absorbed(&listed, &[("b", None)]), Err(Obstacle::Referenced("a".to_owned())));
    assert_eq!(project.absorbed(&listed, &[("b", None), ("a", None)]).as_deref(), Ok(last));
    assert_eq!(project.absorbed(last, &[("c", None)]), Err(Obstacle::LastOfStack));
}

#[test]
fn the_literals_inside_a_json_document_are_edited() {
    let project = Project::new();
    for (before, live, after) in [
        ("new Dynamic { a = 1; b = 1 + 1 }", r#"{ "b": 2, "a": 3 }"#, "new Dynamic { a = 3; b = 1 + 1 }"),
        ("new Dynamic { a = 1; b = 2 }", r#"{"a":1,"c:d":[4]}"#, r#"new Dynamic { a = 1; ["c:d"] { 4 } }"#),
        (
            r#"new Mapping { ["a"] = 1 }"#,
            r#"{"a":[1,2],"b":{}}"#,
            r#"new Mapping { ["a"] = new Listing { 1; 2 }; ["b"] = Map() }"#,
        ),
        (
            "new Listing { new { a = 1 + 1; b { 1 } } }",
            r#"[{"c":true},{"a":2,"b":[1,2]}]"#,
            "new Listing { new { c = true }; new { a = 1 + 1; b { 1; 2 } } }",
        ),
    ] {
        let [before, after] = [before, after].map(|code| thing(&format!("text = formae.json({code})")));
        assert_eq!(project.absorbed(&before, &[("a", Some(op("replace", "text", live)))]), Ok(after));
    }
}

#[test]
fn an_entry_that_is_added_to_a_shared_mapping_amends_it_for_one_resource() {
    let before = thing("local common = new Mapping { [\"a\"] = 1 }\ntext = common\nother = common");
    let after = before.replace("text = common", r#"text = (common) { ["b"] = 2 }"#);
    assert_eq!(Project::new().absorbed(&before, &[("a", Some(op("add", "text b", 2)))]), Ok(after));
}

#[test]
fn the_branch_of_a_condition_that_gives_the_value_is_edited() {
    let before = thing(r#"size = if (read("prop:given") == "prod") 5 else if (true) 2 else 3"#);
    let absorbed = Project::new().absorbed(&before, &[("a", Some(op("replace", "size", 4)))]);
    assert_eq!(absorbed, Ok(before.replace('2', "4")));
}

#[test]
fn the_argument_of_a_module_is_edited_unless_another_resource_uses_it() {
    let project = Project::new();
    let module = r#"import "schema.pkl" as s
name: String
copies: Int = 1
things: Listing = new { for (part in List("a", "b")) { new s.Thing { label = name + part; size = module.copies } } }"#;
    std::fs::write(project.directory.path().join("site.pkl"), module).unwrap();
    let listed = r#"...(import("site.pkl")) { name = "x"; copies = 2 }.things
...(import("site.pkl")) { name = "y"; copies = 3 }.things"#;
    let size = |label| (label, Some(op("replace", "size", 4)));
    assert_eq!(project.absorbed(listed, &[size("xa"), size("xb")]), Ok(listed.replace('2', "4")));
    assert_eq!(project.absorbed(listed, &[size("xa")]), Err(Obstacle::Generated));
}
