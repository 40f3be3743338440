//! The definitions of the MCP tools. Every request of a model carries them, so they stay under 12 KB.

use serde_json::{Map, Value, json};

/// A name, a JSON type and a description, which may be empty.
type Input = (&'static str, &'static str, &'static str);

struct Tool {
    name: &'static str,
    description: &'static str,
    inputs: &'static [Input],
    required: &'static [&'static str],
    /// The members of its result: `name` is a string, `name[]` a list, `name{}` an object, `name?` a boolean and `name#`
    /// a number.
    outputs: &'static str,
    /// Whether it contacts providers.
    is_open_world: bool,
}

const OFFSET: Input = ("offset", "integer", "");
const FILE: Input = ("file", "string", "Default: main.pkl");
const VARIABLES: Input = ("variables", "object", "Values of its input variables");
const ADDRESS: Input = ("address", "string", "LABEL, STACK/LABEL or STACK/TYPE/LABEL");
const STACK: Input = ("stack", "string", "");

const TOOLS: &[Tool] = &[
    Tool {
        name: "search_types",
        description: "Find the project's resource types by words, Terraform name or type name, such as `sqs queue` or \
                      `aws_s3_bucket`. Without a query, lists the packages.",
        inputs: &[("query", "string", ""), OFFSET],
        required: &[],
        outputs: "types[] packages[] next next_offset#",
        is_open_world: false,
    },
    Tool {
        name: "describe_type",
        description: "A type's import, properties (required ones first), outputs, and a minimal forma with its target. \
                      Call it before you declare a type.",
        inputs: &[
            ("type", "string", "From search_types, or a class as MODULE#Class"),
            ("path", "string", "Opens a nested block or one property, such as rule.filter"),
            OFFSET,
        ],
        required: &["type"],
        outputs: "type import class example target references outputs[] properties[] next_offset#",
        is_open_world: false,
    },
    Tool {
        name: "validate",
        description: "Check a forma or a YAML template without contacting a provider. Fails with every error's file, \
                      line, code and hint.",
        inputs: &[FILE, VARIABLES],
        required: &[],
        outputs: "valid? warnings[]",
        is_open_world: false,
    },
    Tool {
        name: "explain",
        description: "Without a code: the guide to writing a forma. Read it before you write Pkl. With a code: the page \
                      of that error.",
        inputs: &[("code", "string", ""), OFFSET],
        required: &[],
        outputs: "text next_offset#",
        is_open_world: false,
    },
    Tool {
        name: "list_resources",
        description: "Without a query: the stored stacks, targets and formations. With one: the matching resources.",
        inputs: &[
            ("query", "string", "Terms such as stack:web type:TFAWS::S3::* -label:old managed:false"),
            OFFSET,
        ],
        required: &[],
        outputs: "stacks[] targets[] formations[] resources[] next_offset#",
        is_open_world: false,
    },
    Tool {
        name: "get_resource",
        description: "A resource's stored properties and outputs, or with `stack` that stack's outputs. Secrets are masked.",
        inputs: &[ADDRESS, STACK, OFFSET],
        required: &[],
        outputs: "address id properties{} outputs{} text",
        is_open_world: false,
    },
    Tool {
        name: "plan",
        description: "Plan a forma or a template against live objects; nothing is changed. Returns a plan id, counts, and \
                      the changes, with deletes and replacements first.",
        inputs: &[
            FILE,
            VARIABLES,
            ("destroy", "boolean", "Plan to delete all that the forma declares"),
            ("patch", "boolean", "Keep resources that it does not declare"),
            ("overwrite_drift", "boolean", "Undo changes made outside Formwork"),
            ("formation", "string", "For a template: its formation's name"),
        ],
        required: &[],
        outputs: "plan_id counts{} stacks[] changes[] refusals[] warnings[] command next",
        is_open_world: true,
    },
    Tool {
        name: "get_plan",
        description: "A page of a plan's changes, or with `address` one resource's full diff. An operation's id gives the \
                      plan that it applied.",
        inputs: &[("plan_id", "string", ""), ADDRESS, OFFSET],
        required: &["plan_id"],
        outputs: "counts{} changes[] next_offset# action properties[] text",
        is_open_world: false,
    },
    Tool {
        name: "apply",
        description: "Apply exactly this plan, if the person agrees: Formwork asks them. Submits it for review where a \
                      stack requires that. Repeating the call starts nothing new.",
        inputs: &[("plan_id", "string", "")],
        required: &["plan_id"],
        outputs: "status operation_id error{} unfinished[] review_id url command next",
        is_open_world: true,
    },
    Tool {
        name: "get_operation",
        description: "An operation's progress or failures, after waiting for its end. Without an id: recent operations.",
        inputs: &[("id", "string", ""), ("wait", "integer", "Seconds, up to 30, the default"), OFFSET],
        required: &[],
        outputs: "operation_id status progress{} error{} unfinished[] operations[]",
        is_open_world: false,
    },
    Tool {
        name: "history",
        description: "Past operations, newest first: who, when, commit, message and counts of changes.",
        inputs: &[
            STACK,
            ADDRESS,
            ("since", "string", "An RFC 3339 time"),
            ("before", "string", "An operation's id"),
        ],
        required: &[],
        outputs: "operations[]",
        is_open_world: false,
    },
    Tool {
        name: "blame",
        description: "The operation, person and source line that set each property of a resource, and its drift since.",
        inputs: &[ADDRESS, OFFSET],
        required: &["address"],
        outputs: "address properties[] operations[] drift{} text",
        is_open_world: true,
    },
    Tool {
        name: "drift",
        description: "Changes made outside Formwork, and verified source edits that would keep them. Writes nothing: make \
                      the edits yourself.",
        inputs: &[FILE, VARIABLES, ("stack", "string", "Only this stack or formation"), OFFSET],
        required: &[],
        outputs: "drifted? incomplete? resources[] behind[] edits[] by_hand[] next text",
        is_open_world: true,
    },
    Tool {
        name: "extract",
        description: "Pkl for the stored or discovered resources that match a query of list_resources. Writes nothing.",
        inputs: &[("query", "string", ""), OFFSET],
        required: &["query"],
        outputs: "text part is_safe? reports[] next_offset#",
        is_open_world: true,
    },
];

/// The tools as `tools/list` returns them.
pub(crate) fn list(allow_apply: bool) -> Value {
    TOOLS
        .iter()
        .filter(|tool| allow_apply || tool.name != "apply")
        .map(|tool| tool.definition(allow_apply))
        .collect()
}

impl Tool {
    /// The tool's entry in `tools/list`, with its input and output schemas and its annotations.
    fn definition(&self, allow_apply: bool) -> Value {
        let input = |(name, kind, description): &Input| {
            (
                (*name).to_owned(),
                crate::limit::without_empty(json!({ "type": kind, "description": description })),
            )
        };
        let inputs: Map<String, Value> = self.inputs.iter().map(input).collect();
        let inputs = json!({ "type": "object", "properties": inputs, "required": self.required, "additionalProperties": false });
        let outputs: Map<String, Value> = self.outputs.split(' ').chain(["left_out"]).map(output).collect();
        // A server that may apply also resumes an operation whose process has died, while it waits for that.
        let annotations = if allow_apply && matches!(self.name, "apply" | "get_operation") {
            let is_destructive = self.name == "apply";
            json!({ "readOnlyHint": false, "destructiveHint": is_destructive, "idempotentHint": true, "openWorldHint": true })
        } else {
            json!({ "readOnlyHint": true, "destructiveHint": false, "openWorldHint": self.is_open_world })
        };
        json!({
            "name": self.name,
            "description": self.description,
            "inputSchema": crate::limit::without_empty(inputs),
            "outputSchema": { "type": "object", "properties": outputs },
            "annotations": annotations,
        })
    }
}

/// Converts a member in the notation of [`Tool::outputs`] to its name and its JSON Schema.
fn output(member: &str) -> (String, Value) {
    let kinds = [("[]", "array"), ("{}", "object"), ("?", "boolean"), ("#", "integer"), ("", "string")];
    let found = kinds.into_iter().find_map(|(mark, kind)| Some((member.strip_suffix(mark)?, kind)));
    let (name, kind) = found.unwrap_or_default();
    (name.to_owned(), json!({ "type": kind }))
}
