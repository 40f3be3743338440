//! Follows the sensitive outputs of other roots through a root's code, since `terraform_remote_state` drops their marks.

use crate::estate::{Estate, Writer};
use formwork_hcl::hcl::edit::expr::{Expression, ObjectKey};
use formwork_hcl::hcl::edit::structure::Body;
use formwork_hcl::hcl::edit::template::Template;
use formwork_hcl::hcl::edit::visit::{Visit, visit_expr};
use formwork_hcl::{ModuleCode, REMOTE_STATE, Steps, TopLevelBlock, literal, steps_of};
use std::collections::{BTreeMap, BTreeSet};

/// The most steps of a path. A longer one stands for all of the value at its start, which also ends a cycle.
const MAX_STEPS: usize = 16;
/// The functions whose result has the members of their arguments.
const KEEP_SHAPE: [&str; 4] = ["try", "merge", "coalesce", "tomap"];

/// The secret parts of a value. The empty path stands for all of it, and a step of `None` for any key.
pub(crate) type Paths = BTreeSet<Steps>;

/// The secret parts of the names in each module, such as `local.login.password`.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Flow(BTreeMap<String, Paths>);

/// The secret parts of the outputs of each root: the sensitive ones, and those that pass on another root's.
pub(crate) struct SecretOutputs<'a> {
    estate: &'a Estate,
    by_root: Vec<Paths>,
}

impl<'a> SecretOutputs<'a> {
    pub(crate) fn from_estate(estate: &'a Estate) -> Self {
        let declared = estate.roots.iter().map(|root| {
            let outputs = root.modules[""].configuration.outputs().unwrap_or_default();
            outputs
                .into_iter()
                .filter(|output| output.sensitive)
                .map(|output| vec![Some(output.name)])
                .collect()
        });
        let mut this = Self { estate, by_root: declared.collect() };
        loop {
            let count: usize = this.by_root.iter().map(Paths::len).sum();
            for (at, root) in estate.roots.iter().enumerate() {
                let passed_on = this.flow(at, &root.modules).below("", &["output"]);
                this.by_root[at].extend(passed_on);
            }
            if count == this.by_root.iter().map(Paths::len).sum::<usize>() {
                return this;
            }
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_root.iter().all(Paths::is_empty)
    }

    /// The secret parts of the outputs that a root reads at an address. If their writer is not known, it may be any root.
    pub(crate) fn read_by(&self, at: usize, address: &str) -> Paths {
        let reads = self.estate.roots[at].reads.iter().filter(|read| read.address == address);
        let writers = reads.map(|read| match self.estate.writer(at, read) {
            Writer::Root(writer) => Some(&self.by_root[writer]),
            Writer::Outside | Writer::Unknown => None,
        });
        let known = writers.collect::<Option<Vec<_>>>().filter(|all| !all.is_empty());
        known.unwrap_or_else(|| self.by_root.iter().collect()).into_iter().flatten().cloned().collect()
    }

    /// Follows the secrets that a root reads through some of its modules.
    pub(crate) fn flow(&self, at: usize, modules: &BTreeMap<String, ModuleCode>) -> Flow {
        let mut flow = Flow::default();
        for (key, module) in modules {
            for block in module.configuration.remote_states() {
                let name = block.label(1).unwrap_or_default();
                let outputs = below("outputs", self.read_by(at, &read_address(key, name)));
                flow.add(key, &["data", REMOTE_STATE, name], per_instance(block, outputs));
            }
        }
        let mut earlier = Flow::default();
        while flow != earlier {
            earlier = flow.clone();
            for (key, module) in modules {
                module.configuration.blocks.iter().for_each(|block| flow.follow(key, block, modules));
            }
        }
        flow
    }
}

/// The address of a `terraform_remote_state` in the module with this key.
pub(crate) fn read_address(key: &str, name: &str) -> String {
    let calls: Vec<String> = key.split_terminator('.').map(|call| format!("module.{call}.")).collect();
    format!("{}data.{REMOTE_STATE}.{name}", calls.concat())
}

impl Flow {
    /// The secret parts of the value with this name in a module.
    fn below(&self, key: &str, name: &[&str]) -> Paths {
        let name: Steps = name.iter().map(|step| Some((*step).to_owned())).collect();
        self.0.get(key).map_or_default(|known| parts_at(known, &name))
    }

    /// The secret parts of the arguments of a resource, or of the outputs if `name` is `output`.
    pub(crate) fn of_object(&self, key: &str, name: &str, has_key: bool) -> Paths {
        let whole = self.below(key, &name.split('.').collect::<Vec<_>>());
        if has_key { parts_at(&whole, &[None]) } else { whole }
    }

    fn add(&mut self, key: &str, name: &[&str], parts: Paths) {
        for part in parts {
            let steps = name.iter().map(|step| Some((*step).to_owned())).chain(part);
            self.0.entry(key.to_owned()).or_default().insert(steps.take(MAX_STEPS).collect());
        }
    }

    /// Adds the secret parts of the values that a block defines.
    fn follow(&mut self, key: &str, block: &TopLevelBlock, modules: &BTreeMap<String, ModuleCode>) {
        let mut known = self.0.get(key).cloned().unwrap_or_default();
        let each = block.attribute("for_each").map_or_default(|all| Search::new(&known, block).parts(all));
        known.extend(below("each", below("value", parts_at(&each, &[None]))));
        let arguments = Search::new(&known, block).in_body(&block.block.body);
        let label = |at: usize| block.label(at).unwrap_or_default();
        match block.kind() {
            "locals" => self.add(key, &["local"], arguments),
            "output" => self.add(key, &["output", label(0)], parts_at(&arguments, &[Some("value".into())])),
            "resource" => {
                // The `output` of `terraform_data` is its `input`.
                let copied = below("output", parts_at(&arguments, &[Some("input".into())]));
                let parts = if label(0) == "terraform_data" { &arguments | &copied } else { arguments };
                self.add(key, &[label(0), label(1)], per_instance(block, parts));
            }
            "data" if label(0) == REMOTE_STATE => {}
            // The results of a data source, such as a template, may be made from any of its arguments.
            "data" if !arguments.is_empty() => {
                self.add(key, &["data", label(0), label(1)], Paths::from([vec![]]));
            }
            "module" => {
                let called = if key.is_empty() { label(0).to_owned() } else { format!("{key}.{}", label(0)) };
                if modules.contains_key(&called) {
                    self.add(&called, &["var"], arguments);
                    self.add(
                        key,
                        &["module", label(0)],
                        per_instance(block, self.below(&called, &["output"])),
                    );
                }
            }
            _ => {}
        }
    }
}

/// The paths as those of a member of a larger value.
pub(crate) fn below(key: &str, parts: Paths) -> Paths {
    parts.into_iter().map(|part| [vec![Some(key.to_owned())], part].concat()).collect()
}

/// The paths as those of each instance of a block, if it has several.
fn per_instance(block: &TopLevelBlock, parts: Paths) -> Paths {
    let has_keys = block.attribute("count").or_else(|| block.attribute("for_each")).is_some();
    if has_keys { parts.into_iter().map(|part| [vec![None], part].concat()).collect() } else { parts }
}

/// The secret parts of the value at a path.
pub(crate) fn parts_at(known: &Paths, steps: &[Option<String>]) -> Paths {
    let agrees = |path: &&Steps| {
        path.iter().zip(steps).all(|(own, step)| own.is_none() || step.is_none() || own == step)
    };
    known.iter().filter(agrees).map(|path| path.get(steps.len()..).unwrap_or_default().to_vec()).collect()
}

/// Finds the secret parts of expressions.
struct Search<'a> {
    known: &'a Paths,
    /// Whether strings are templates, as in the JSON syntax.
    is_json: bool,
    has_secret: bool,
}

impl<'a> Search<'a> {
    fn new(known: &'a Paths, block: &TopLevelBlock) -> Self {
        Self { known, is_json: block.is_json(), has_secret: false }
    }

    fn in_body(&self, body: &Body) -> Paths {
        let mut found = Paths::new();
        for argument in
            body.attributes().filter(|own| !["for_each", "depends_on"].contains(&own.key.as_str()))
        {
            found.extend(below(argument.key.as_str(), self.parts(&argument.value)));
        }
        for block in body.blocks() {
            match block.labels.first().filter(|_| block.has_ident("dynamic")) {
                Some(name) => {
                    found.extend(below(name.as_str(), self.whole(|search| search.visit_body(&block.body))));
                }
                None => found.extend(below(block.ident.as_str(), self.in_body(&block.body))),
            }
        }
        found
    }

    fn parts(&self, expression: &Expression) -> Paths {
        if let Some(steps) = steps_of(expression) {
            return parts_at(self.known, &steps);
        }
        match expression {
            Expression::Object(members) => {
                let of_member = |(key, member): (&ObjectKey, &Expression)| {
                    let name = match key {
                        ObjectKey::Ident(name) => Some(name.as_str().to_owned()),
                        ObjectKey::Expression(key) => {
                            literal(key).and_then(|key| key.as_str().map(str::to_owned))
                        }
                    };
                    self.parts(member).into_iter().map(move |part| [vec![name.clone()], part].concat())
                };
                members.iter().map(|(key, member)| (key, member.expr())).flat_map(of_member).collect()
            }
            Expression::Array(items) => items
                .iter()
                .enumerate()
                .flat_map(|(at, item)| below(&at.to_string(), self.parts(item)))
                .collect(),
            Expression::FuncCall(call)
                if KEEP_SHAPE.contains(&call.name.name.as_str()) && !call.args.expand_final() =>
            {
                call.args.iter().flat_map(|argument| self.parts(argument)).collect()
            }
            Expression::Conditional(choice) => {
                &self.parts(&choice.true_expr) | &self.parts(&choice.false_expr)
            }
            Expression::String(text) if self.is_json => text
                .parse::<Template>()
                .map_or_default(|own| self.whole(|search| search.visit_template(&own))),
            _ => self.whole(|search| visit_expr(search, expression)),
        }
    }

    /// All of a value if any of the expressions that `visit` reaches has a secret, and otherwise nothing.
    fn whole(&self, visit: impl FnOnce(&mut Self)) -> Paths {
        let mut search = Self { has_secret: false, ..*self };
        visit(&mut search);
        Paths::from_iter(search.has_secret.then(Vec::new))
    }
}

impl Visit for Search<'_> {
    fn visit_expr(&mut self, expression: &Expression) {
        self.has_secret |= !self.parts(expression).is_empty();
    }
}
