//! The states that roots write and read.

use super::parse;
use formwork_hcl::{Inputs, ModuleCode, StateConfig, StateLocation, StateRead, state_reads};
use serde_json::json;

fn reads(modules: &[(&str, &str)]) -> Vec<StateRead> {
    let code = |(key, text): &(&str, &str)| {
        let configuration = parse(&[("main.tf", text)]).expect("parsed");
        (
            (*key).to_owned(),
            ModuleCode { configuration, path: if key.is_empty() { "." } else { key }.to_owned() },
        )
    };
    let inputs = Inputs::from([("team".to_owned(), Some(json!("shop"))), ("token".to_owned(), None)]);
    state_reads(&modules.iter().map(code).collect(), &inputs, "prod")
}

fn block(body: &str) -> String {
    format!("data \"terraform_remote_state\" \"net\" {{\n{body}\n}}\n")
}

fn locations(modules: &[(&str, &str)]) -> Vec<Option<StateLocation>> {
    reads(modules).iter().map(|read| read.config.as_ref().and_then(StateConfig::location)).collect()
}

#[test]
fn a_read_has_the_location_of_the_backend_that_writes_it() {
    let backend = "terraform {\n backend \"s3\" {\n bucket = \"b\"\n key = \"shop/net\"\n }\n}";
    let own = parse(&[("main.tf", backend)]).expect("parsed").own_state(&Inputs::new(), "prod").1;
    let written = own.expect("constants").location();
    assert!(written.is_some());
    for (rest, is_same) in [
        ("key = \"${var.team}/net\", token = var.token }\nworkspace = terraform.workspace", true),
        ("key = \"env:/prod/shop/net\" }", true),
        ("key = \"shop/net\" }", false),
        ("key = \"shop/net\", workspace_key_prefix = \"other\" }\nworkspace = \"prod\"", false),
    ] {
        let text = block(&format!("backend = \"s3\"\nconfig = {{ bucket = \"b\", {rest}"));
        assert_eq!(locations(&[("", &text)])[0] == written, is_same, "{rest}");
    }
}

#[test]
fn each_instance_of_a_block_and_of_its_module_is_a_read() {
    let root = "module \"m\" {\n source = \"./m\"\n for_each = toset([\"a\", \"b\"])\n name = each.key\n}";
    let child = block(
        "count = 2\nbackend = \"local\"\nconfig = { path = \"${path.module}/${var.name}${count.index}\" }",
    );
    let expected = ["m/a0", "m/a1", "m/b0", "m/b1"].map(|path| Some(StateLocation::File(path.into())));
    assert_eq!(locations(&[("", root), ("m", &child)]), expected);
}

#[test]
fn a_key_that_is_not_a_constant_is_not_guessed() {
    assert_eq!(locations(&[("", &block("backend = \"local\"\nconfig = { path = var.token }"))]), [None]);
}

#[test]
fn the_used_outputs_are_known_unless_they_are_passed_on_as_a_whole() {
    let used = |value: &str| {
        let alias = "locals {\n net = data.terraform_remote_state.net.outputs\n}";
        let text = format!("{}{alias}\noutput \"o\" {{\n value = {value}\n}}", block("backend = \"local\""));
        reads(&[("", &text)]).remove(0).outputs.map(Vec::from_iter)
    };
    let both = "\"${local.net.a[0]}-${data.terraform_remote_state.net.outputs[\"b\"]}\"";
    assert_eq!(used(both), Some(vec!["a".to_owned(), "b".to_owned()]));
    for value in ["local.net", "local.net[var.team]", "keys(data.terraform_remote_state.net.outputs)"] {
        assert_eq!(used(value), None, "{value}");
    }
}
