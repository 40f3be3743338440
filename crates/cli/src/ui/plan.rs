//! Formats a plan, the list of changes that an apply would make, and prints it on stderr.
//!
//! A `screen` is the width of the terminal that shows the plan. A pipe or a file has none, and gets unbroken lines.

use super::plan_summary::{self, Coverage, Summary};
use super::{plan_text, releases, wrap};
use crate::ui::style::Styles;
use crate::ui::text::{counted, terminal_width};
use formwork_api::ShownAction;
use formwork_api::view::{self, Plan};
use formwork_core_model::TARGET_STACK;
use formwork_diagnostics::clean;
use formwork_model::MODULE_TYPE;
use owo_colors::OwoColorize as _;
use std::collections::HashMap;
use std::fmt::Write as _;
use std::io::stderr;

pub(crate) use super::plan_text::Options;

/// The size in bytes above which a plan is printed in parts.
const LONG_TEXT: usize = 1 << 20;

/// The parts of a plan's text that depend on its command and its reader.
#[derive(Clone, Copy)]
struct Frame {
    coverage: Coverage,
    screen: Option<usize>,
    shows_hash: bool,
}

impl Frame {
    /// The frame of a whole plan. A script may read its hash, but a person has no use for it.
    fn new(screen: Option<usize>) -> Self {
        Self { coverage: Coverage::Everything, screen, shows_hash: screen.is_none() }
    }
}

/// Prints a plan with its summary.
pub(crate) fn print(planned: &Plan, options: Options<'_>) {
    print_changes(planned, options);
    print_summary(planned);
}

/// Prints a plan that has not compared the outputs, with its summary and the hash that `--plan-hash` and `apply-plan`
/// take. Returns whether it changes anything.
pub(crate) fn print_of_resources(planned: &Plan, options: Options<'_>) -> bool {
    let frame = Frame { coverage: Coverage::Resources, screen: terminal_width(stderr()), shows_hash: true };
    let changed = print_in_parts(planned, options, frame);
    print_summary(planned);
    changed
}

/// Prints a plan without its summary, and returns whether it changes anything.
pub(crate) fn print_changes(planned: &Plan, options: Options<'_>) -> bool {
    print_in_parts(planned, options, Frame::new(terminal_width(stderr())))
}

/// Prints the counts of a plan, and names the objects that it deletes or replaces.
pub(crate) fn print_summary(planned: &Plan) {
    let closing = Summary::from_plan(planned).closing(Styles::new());
    super::write(format_args!("{}", wrap::lines(&closing, terminal_width(stderr()))));
}

/// Prints a plan without its summary, flushing the text whenever it grows long. Returns whether it changes anything.
fn print_in_parts(planned: &Plan, options: Options<'_>, frame: Frame) -> bool {
    let write_if_long = |text: &mut String| {
        if text.len() > LONG_TEXT {
            super::write(format_args!("{}", std::mem::take(text)));
        }
    };
    let (text, changed) = render_in_parts(planned, options, frame, Styles::new(), write_if_long);
    super::write(format_args!("{text}"));
    changed
}

/// Prints the notes on the updates that count as no change: of a target that was applied from another checkout, and of a
/// module call whose edit changes no object.
pub(crate) fn print_unlisted_notes(planned: &Plan) {
    let unlisted = planned.changes.iter().filter(|change| change.effect.shown_action.is_unchanged());
    let has_notes = |change: &&view::Change| {
        change.stack.as_deref() == Some(TARGET_STACK) || change.resource_type == MODULE_TYPE
    };
    for change in unlisted.filter(has_notes) {
        for note in &change.details.warnings {
            super::write(format_args!("{}\n", clean(note)));
        }
    }
}

/// The plan as text without its summary, and whether it changes anything. Unchanged resources are counted, not listed.
pub(super) fn render(
    planned: &Plan,
    options: Options<'_>,
    style: Styles,
    screen: Option<usize>,
) -> (String, bool) {
    render_in_parts(planned, options, Frame::new(screen), style, |_| {})
}

/// Like [`render`], but `drain` may take the text so far after each change.
fn render_in_parts(
    planned: &Plan,
    options: Options<'_>,
    frame: Frame,
    style: Styles,
    drain: impl Fn(&mut String),
) -> (String, bool) {
    let summary = Summary::from_plan(planned);
    let heading = summary.heading(frame.coverage, style);
    let changes = plan_text::list_changes(planned, &summary, &heading, options, style, frame.screen, drain);
    // The hooks and the lookups follow the changes, and then the notes on the plan as a whole.
    let mut text = releases::render(planned, style)
        + &super::hooks::render(&planned.hooks)
        + &super::lookups::render(&planned.lookups, options.all_properties);
    text.push_str(&changes.omissions);
    text.push_str(&super::unread::render(planned.refresh.as_ref()));
    if let Some(checks) = rule_checks(planned) {
        let _ = writeln!(text, "\n{checks}");
    }
    if planned.restores && summary.changes_anything() {
        text.push_str("\nIf a step fails, the apply is undone (--on-failure restore).\n");
    }
    let mut text = changes.text + &wrap::lines(&text, frame.screen);
    if let Some(hash) = planned.plan_hash.as_ref().filter(|_| frame.shows_hash) {
        let _ = writeln!(text, "\nplan hash: {}", hash.style(style.quiet));
    }
    for denied in &planned.unauthorized_actions {
        let _ = writeln!(text, "not permitted: {} ({})", clean(&denied.logical_id), clean(&denied.action));
    }
    (text, summary.changes_anything())
}

/// The name that `--force` takes for each entry of a plan's drift: its label, or its address if another resource of the
/// plan has that label.
pub(crate) fn drift_names(planned: &view::FormaResult) -> Vec<String> {
    let mut by_label: HashMap<&str, Vec<&view::Change>> = HashMap::new();
    for change in planned.plan.changes.iter().filter(|change| plan_summary::stack_of(change).is_some()) {
        // The object of a cleanup may have had another type, but it is no resource of its own.
        if !matches!(change.effect.shown_action, ShownAction::ReplaceCleanup | ShownAction::ReplaceRetained) {
            by_label.entry(&change.logical_id).or_default().push(change);
        }
    }
    let address = |change: &view::Change| {
        format!(
            "{}/{}/{}",
            change.stack.as_deref().unwrap_or_default(),
            change.resource_type,
            change.logical_id
        )
    };
    let mut names: Vec<String> = Vec::new();
    for drifted in &planned.drift {
        let same_label = by_label.get(drifted.logical_id.as_str()).map_or(&[][..], Vec::as_slice);
        let is_ambiguous = same_label.iter().any(|change| address(change) != address(same_label[0]));
        let own = same_label
            .iter()
            .filter(|change| change.details.overwrites_drift && change.may_be_about(drifted));
        // Objects at two targets can have one id, and then each entry takes the next address.
        let mut addresses = own.map(|change| address(change));
        let address = addresses.find(|address| is_ambiguous && !names.contains(address));
        names.push(address.unwrap_or_else(|| drifted.logical_id.clone()));
    }
    names
}

/// The line that says how many rules have checked how many changes, if there are rules.
pub(super) fn rule_checks(planned: &Plan) -> Option<String> {
    let checks = planned.rule_checks?;
    Some(format!("{} checked {}.", counted(checks.rules, "rule"), counted(checks.changes, "change")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ui::text::columns;
    use serde_json::{Value, json};

    fn text(planned: &Value, options: Options<'_>) -> String {
        let planned = crate::ui::sample_plan(planned);
        anstream::adapter::strip_str(&render(&planned, options, Styles::new(), None).0).to_string()
    }

    fn at(line: u32) -> Value {
        json!({ "file": "main.pkl", "line": line, "column": 1, "end_line": line, "end_column": 2 })
    }

    #[test]
    fn a_plan_names_one_stack_once_and_several_at_each_change() {
        let change = |stack, label| json!({"stack": stack, "logical_id": label, "resource_type": "A::B::C", "action": "delete", "target": "eu"});
        let target = json!({"stack": "$targets", "logical_id": "eu", "resource_type": "target", "action": "create", "place": at(2)});
        let plan = |changes: Value| text(&json!({ "changes": changes }), Options::default());
        insta::assert_snapshot!(plan(json!([target, change("site", "one")])));
        insta::assert_snapshot!(plan(json!([target, change("site", "one"), change("b", "two")])));
    }

    #[test]
    fn a_read_has_all_its_arguments_and_then_their_changes() {
        let get = json!({ "actions": ["s3:GetObject"], "resources": ["*"] });
        let publish = json!({ "actions": ["sns:Publish"], "resources": [{ "$unknown": ["s/orders.arn"] }] });
        let read = json!({
            "stack": "s", "logical_id": "access", "resource_type": "A::DataSource::Policy", "place": at(8),
            "action": "no-op", "shown_action": "read", "destroys": false, "depends_on": ["s/key"],
            "properties": [
                { "name": "version", "before": "1", "after": "1" },
                { "name": "statement", "before": [get], "after": [get, publish], "place": at(10) },
                { "name": "depends_on", "after": [{ "$unknown": ["s/key"] }] },
                { "name": "id", "before": "old" },
            ],
        });
        let unchanged =
            json!({ "logical_id": "me", "resource_type": "A::DataSource::Caller", "action": "no-op" });
        let topic = json!({ "stack": "s", "logical_id": "orders", "resource_type": "A::B::Topic", "action": "create" });
        insta::assert_snapshot!(text(&json!({ "changes": [unchanged, topic, read] }), Options::default()));
    }

    #[test]
    fn the_old_and_the_new_value_of_an_update_have_colours() {
        let size = json!({ "name": "size", "before": 1, "after": 2 });
        let update =
            json!({ "logical_id": "a", "resource_type": "T", "action": "update", "properties": [size] });
        let planned = crate::ui::sample_plan(&json!({ "changes": [update] }));
        let style = Styles::new();
        let (text, _) = render(&planned, Options::default(), style, None);
        assert!(
            text.contains(&format!("size  {} → {}\n", "1".style(style.error), "2".style(style.done))),
            "{text:?}"
        );
    }

    #[test]
    fn a_change_names_an_unexpected_target_and_the_object_that_it_deletes() {
        let change = |label, action, target| json!({"stack": "s", "logical_id": label, "resource_type": "T", "action": action, "target": target});
        let plan = |changes: Value| text(&json!({ "changes": changes }), Options::default());
        let mut create = change("new", "create", "us");
        assert!(plan(json!([create, change("old", "no-op", "us")])).contains("+ T  new\n"));
        assert!(plan(json!([create, change("old", "no-op", "eu")])).contains("+ T  new   at target us\n"));
        create["has_other_targets"] = true.into();
        assert!(plan(json!([create])).contains("+ T  new   at target us\n"));
        let mut replace = change("moved", "replace", "eu");
        replace["new_target"] = "us".into();
        assert!(plan(json!([replace])).contains("± T  moved   at target eu → us\n"));
        let mut delete = change("scratch", "delete", "eu");
        delete["physical_resource_id"] = "customers.csv".into();
        assert!(plan(json!([delete])).contains("- T  scratch   id customers.csv\n"));
        delete["inner_changes"] = json!([{ "address": "aws_vpc.main", "action": "delete", "id": "vpc-1" }]);
        assert!(plan(json!([delete])).contains("scratch\n      - aws_vpc.main   id vpc-1\n"));
        assert!(plan(json!([delete, change("old", "no-op", "us")])).contains("scratch   at target eu\n"));
    }

    #[test]
    fn the_targets_of_other_plugins_are_no_reason_to_name_one() {
        let change = |type_name, target| json!({"stack": "s", "logical_id": "a", "resource_type": type_name, "action": "update", "target": target, "has_other_targets": true});
        let changes =
            [change("AWS::S3::Bucket", "aws"), change("PG::Server::Role", "db"), change(MODULE_TYPE, "aws")];
        let shown = text(&json!({ "changes": changes }), Options::default());
        assert!(shown.contains("Bucket  a\n") && shown.contains("Role  a\n"), "{shown}");
        assert!(shown.contains(&format!("{MODULE_TYPE}  a   at target aws\n")), "{shown}");
    }

    #[test]
    fn a_plan_fits_80_columns() {
        let mut nested = at(94);
        nested["file"] = "modules/storage/buckets.pkl".into();
        let rule =
            json!({ "actions": ["s3:GetObject", "s3:PutObject"], "resources": ["arn:aws:s3:::assets/*"] });
        let outputs = ["arn", "bucket_domain_name", "bucket_region", "hosted_zone_id", "id", "tags_all"];
        let planned = json!({
            "changes": [
                {"stack": "shop-production", "logical_id": "assets", "resource_type": "TFAWS::S3::Bucket", "action": "create",
                 "target": "aws", "place": nested, "outputs": outputs, "properties": [{"name": "rule", "after": rule}]},
                {"stack": "shop-production", "logical_id": "assets-encryption", "action": "replace", "target": "aws", "place": nested,
                 "resource_type": "TFAWS::S3::BucketServerSideEncryptionConfiguration",
                 "properties": [{"name": "bucket", "before": "shop-production-files", "after": "shop-production-assets",
                    "forces_replacement": ["bucket"], "place": at(96)}]},
                {"stack": "shop-production", "logical_id": "customers", "resource_type": "POSTGRES::Database::Table", "action": "update",
                 "target": "db", "place": at(40),
                 "warnings": ["drops the column email and its data, which no later apply or rollback can bring back"]},
                {"stack": "shop-production", "logical_id": "network", "resource_type": MODULE_TYPE, "action": "delete", "target": "aws",
                 "inner_changes": [{"address": "aws_route_table_association.private[\"eu-central-1a\"]", "action": "delete", "id": "rtbassoc-0123456789abcdef0"}]},
                {"stack": "shop-production", "logical_id": "reader", "resource_type": "POSTGRES::Server::Role", "action": "no-op", "target": "db"},
            ],
            "plan_hash": "abc",
        });
        let planned = crate::ui::sample_plan(&planned);
        let (changes, _) = render(&planned, Options::default(), Styles::new(), Some(80));
        let shown = changes + &wrap::lines(&Summary::from_plan(&planned).closing(Styles::new()), Some(80));
        let shown = anstream::adapter::strip_str(&shown).to_string();
        assert!(shown.lines().all(|line| columns(line) <= 80) && !shown.contains("hash"), "{shown}");
        insta::assert_snapshot!(shown);
    }

    #[test]
    fn the_lines_of_a_new_document_have_the_colour_of_added_ones() {
        let create = json!({"logical_id": "a", "resource_type": "T", "action": "create", "diff": {"desired": {"policy": "one\ntwo"}}});
        let planned = crate::ui::sample_plan(&json!({ "changes": [create] }));
        let style = Styles::new();
        let (text, _) = render(&planned, Options::default(), style, None);
        assert!(text.contains(&"        two".style(style.done).to_string()), "{text:?}");
    }

    #[test]
    fn a_resource_that_is_created_at_another_target_is_still_declared() {
        let change = |label, action, target| json!({"stack": "s", "logical_id": label, "resource_type": "T", "action": action, "target": target});
        let mut delete = change("f", "delete", "t");
        delete["cause"] = json!([{ "text": "`f` is no longer declared" }]);
        let plan =
            |label| text(&json!({ "changes": [change(label, "create", "two"), delete] }), Options::default());
        let moved = plan("f");
        assert!(moved.contains("the target of `f` changed from `t` to `two`\n"), "{moved}");
        assert!(moved.contains("set its `target` to `t`") && !moved.contains("declared"), "{moved}");
        assert!(!plan("g").contains("changed from"));
    }

    #[test]
    fn a_plan_lists_changes_and_counts_the_rest() {
        let column = |name| json!({ "name": name, "type": "text" });
        let planned = json!({
            "changes": [
                {"logical_id": "kb", "resource_type": "memory", "action": "no-op"},
                {"logical_id": "index", "resource_type": "File", "action": "create", "place": at(18), "outputs": ["sha256"], "properties": [
                    {"name": "content", "after": "<h1>Hello</h1>\n"},
                    {"name": "owner", "after": {"$unknown": ["site/user.id"]}},
                    {"name": "script", "after": "set -e\nmake\n"},
                ]},
                {"logical_id": "key", "resource_type": "secret", "action": "update",
                 "properties": [{"name": "value", "before": {"$secret": 0}, "after": {"$secret": 1}}]},
                {"logical_id": "customers", "resource_type": "Table", "action": "update", "place": at(40),
                 "cause": [{"text": "`customers.columns` changed"}],
                 "properties": [{"name": "columns", "unordered": true, "place": at(44),
                    "before": [column("id"), column("email")], "after": [column("emial"), column("id")]}],
                 "warnings": ["drops the column email and its data"]},
                {"logical_id": "config", "resource_type": "File", "action": "replace", "target": "here", "place": at(30),
                 "cause": [{"text": "`config` must be replaced"}],
                 "properties": [{"name": "path", "before": "a.cfg", "after": "b.cfg", "forces_replacement": ["path"]}]},
                {"logical_id": "orders", "resource_type": "Database", "action": "no-op",
                 "settings": [{"name": "deletion policy", "before": "protect", "after": "delete"}]},
                {"logical_id": "old", "resource_type": "webhook", "action": "delete", "keeps_object": true,
                 "cause": [{"text": "`old` is retained"}]},
                {"logical_id": "kept", "resource_type": "memory", "action": "adopt",
                 "cause": [{"text": "`kept` takes over `mem_1`"}],
                 "diff": {"desired": {"name": "new"}, "current": {"name": "old"}}},
                {"logical_id": "kb", "resource_type": "memory", "action": "replace-cleanup",
                 "physical_resource_id": "mem_0", "cause": [{"text": "`kb` was replaced by an earlier operation"}]},
            ],
            "settings": [
                {"kind": "description", "stack": "site", "name": "", "before": "Old", "after": "New"},
                {"kind": "policy", "stack": "site", "name": "ttl", "after": {}, "place": at(9),
                 "effect": "destroys stack site 2 hours after its creation"},
            ],
            "plan_hash": "abc",
        });
        insta::assert_snapshot!(text(&planned, Options::default()));
    }

    #[test]
    fn a_partly_known_string_has_a_marker_for_each_other_part() {
        let arn = json!({ "unknown": "s/bucket.arn" });
        let secret = json!({ "secret": "s/db.password" });
        let unknown = json!({ "$unknown": ["s/bucket.arn"] });
        let policy = json!([
            { "text": r#"{"Statement":[{"Action":["s3:GetObject"],"Effect":"Allow","Resource":""# }, arn,
            { "text": r#"/${aws:username}/*"}],"Version":"2012-10-17"}"# },
        ]);
        let url = json!([{ "text": "pg://app:" }, secret, { "text": "@db" }]);
        let planned = json!({ "changes": [
            { "logical_id": "new", "resource_type": "t", "action": "create", "properties": [
                { "name": "policy", "after": unknown, "partial_texts": { "": policy } },
                { "name": "zone", "after": unknown, "partial_texts": { "": [{ "unknown": "s/a.zones.split(\",\").at(0)" }] } },
                { "name": "forged", "after": "(known after apply: s/bucket.arn) ‹secret›" },
            ]},
            { "logical_id": "old", "resource_type": "t", "action": "update", "properties": [
                { "name": "config", "before": "a\nb\narn = 1\n", "after": unknown,
                  "partial_texts": { "": [{ "text": "a\nb\narn = " }, arn, { "text": "\n" }] } },
                { "name": "env", "before": { "NEW": "pg://app:canary@db", "SAME": { "$secret": 0 } },
                  "after": { "NEW": { "$secret": 1 }, "SAME": { "$secret": 0 } },
                  "partial_texts": { "/NEW": url, "/SAME": url } },
            ]},
        ]});
        insta::assert_snapshot!(text(&planned, Options::default()));
    }

    #[test]
    fn the_attributes_that_are_known_after_the_apply_share_a_line() {
        let plan = |outputs: Vec<String>, all_properties| {
            let create = json!({"logical_id": "a", "resource_type": "t", "action": "create", "outputs": outputs, "properties": [
                {"name": "vpc", "after": {"$unknown": ["s/net.id"]}},
            ]});
            text(&json!({ "changes": [create] }), Options { source: None, all_properties })
        };
        let short = plan(vec!["arn".to_owned(), "id".to_owned()], false);
        assert!(
            short.ends_with("vpc  (known after apply: s/net.id)\n      arn, id  (known after apply)\n"),
            "{short}"
        );
        let many: Vec<String> = (10..40).map(|at| format!("name{at}")).collect();
        assert!(plan(many.clone(), false).ends_with("name16 and 23 more  (known after apply)\n"));
        assert!(plan(many, true).ends_with("name38, name39  (known after apply)\n"));
    }

    #[test]
    fn a_formas_metadata_is_named_as_the_forma_writes_it() {
        let update = json!({"stack": "s", "logical_id": "a", "resource_type": "t", "action": "update", "settings": [
            {"name": "metadata", "before": {"Group": "web"}, "after": {"Group": "web", "ReplaceOrder": "createFirst"}},
        ]});
        let shown = text(&json!({ "changes": [update] }), Options::default());
        assert!(shown.contains("(replaceOrder)") && shown.contains("\"createFirst\""), "{shown}");
        assert!(!shown.contains("metadata") && !shown.contains("web"), "{shown}");
    }

    #[test]
    fn a_replacement_has_the_colour_of_a_delete() {
        let planned = json!({ "changes": [{"logical_id": "a", "resource_type": "t", "action": "replace"}] });
        let style = Styles::new();
        let (text, _) = render(&crate::ui::sample_plan(&planned), Options::default(), style, None);
        assert!(text.contains(&"±".style(style.error).to_string()), "{text:?}");
    }

    #[test]
    fn many_creates_list_their_properties_only_on_request() {
        let create = json!({"logical_id": "a", "resource_type": "t", "action": "create", "diff": {"desired": {"size": 7}}});
        let plan = |count, all_properties| {
            text(&json!({ "changes": vec![&create; count] }), Options { source: None, all_properties })
        };
        assert_eq!(plan(50, false).matches("size  7").count(), 50);
        assert!(!plan(51, false).contains("size") && plan(51, false).contains("`--all-properties`"));
        assert_eq!(plan(51, true).matches("size  7").count(), 51);
    }
}
