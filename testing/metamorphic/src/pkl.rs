//! A declaration as Pkl.

use crate::declared::{Declaration, Declared, Key, PLACES, Rule, Service, Settings, Sort, Text, Value};
use formwork_sim::Chance;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// What a forma has to be filled in with.
#[derive(Clone, Copy, Debug)]
pub struct Site<'a> {
    /// The directory of the cloud.
    pub directory: &'a str,
    /// What is in every secret.
    pub canary: &'a str,
}

/// In which order things are written down that have none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shuffle {
    /// As they are.
    Nothing,
    /// What the forma lists.
    Listing(u64),
    /// Also where it is defined, properties, sets and mappings.
    Everything(u64),
}

/// The first lines of every forma.
pub(crate) const HEADER: &str = "amends \"@formae/forma.pkl\"\n\nimport \"@formae/formae.pkl\"\nimport \"@fake-cloud/generic.pkl\"\n\
     import \"@fake-cloud/target.pkl\" as cloud\n\n";

/// Where a resource is declared, and under which label.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    pub(crate) label: String,
    pub(crate) alias: Option<String>,
    /// The number of its stack.
    pub(crate) stack: u8,
    /// The number of its target.
    pub(crate) target: u8,
}

impl Address {
    pub(crate) fn from_declared(it: &Declared) -> Self {
        Self {
            label: it.label(),
            alias: it.renamed.then(|| it.key.label()),
            stack: it.stack,
            target: it.target,
        }
    }
}

/// The definition of a resource, where it and those that it refers to have these addresses.
pub(crate) fn definition(resource: &Declared, addresses: &BTreeMap<Key, Address>, site: Site<'_>) -> String {
    Writer { site, addresses, order: None }.resource(resource)
}

/// Writes one forma.
struct Writer<'a> {
    site: Site<'a>,
    addresses: &'a BTreeMap<Key, Address>,
    /// The rolls for the order of everything.
    order: Option<Chance>,
}

/// The text of a forma.
pub fn text(declaration: &Declaration, site: Site<'_>, shuffle: Shuffle) -> String {
    let order = match shuffle {
        Shuffle::Everything(seed) => Some(Chance::new(seed)),
        Shuffle::Nothing | Shuffle::Listing(_) => None,
    };
    let addresses = declaration
        .resources
        .iter()
        .map(|resource| (resource.key, Address::from_declared(resource)))
        .collect();
    let mut writer = Writer { site, addresses: &addresses, order };
    let places = (0..PLACES).zip(declaration.tokens);
    let mut defined: Vec<String> = places.flat_map(|(place, token)| writer.place(place, token)).collect();
    for resource in &declaration.resources {
        let text = writer.resource(resource);
        defined.push(text);
    }
    writer.shuffle(&mut defined);
    let mut listed: Vec<String> =
        (0..PLACES).flat_map(|number| [format!("stack{number}"), format!("target{number}")]).collect();
    listed.extend(declaration.resources.iter().map(|resource| variable(resource.key)));
    match shuffle {
        Shuffle::Nothing => {}
        Shuffle::Listing(seed) | Shuffle::Everything(seed) => mix(&mut Chance::new(seed), &mut listed),
    }
    let mut text = String::from(HEADER);
    for one in &defined {
        let _ = writeln!(text, "{one}\n");
    }
    text + "forma {\n  " + &listed.join("\n  ") + "\n}\n"
}

pub(crate) fn mix<T>(chance: &mut Chance, items: &mut [T]) {
    for last in (1..items.len()).rev() {
        items.swap(last, chance.index(last + 1));
    }
}

pub(crate) fn variable(key: Key) -> String {
    format!("the{}", key.label())
}

fn quoted(text: &str) -> String {
    format!("\"{text}\"")
}

/// JSON as a user might write it: each number is another document, half of them in two spellings.
fn document(number: u8) -> String {
    match number {
        0 => r##"#"{"b": [1, 2], "a": {"d": 1, "c": null}}"#"##.to_owned(),
        1 => r##"#"{ "a": {"c": null, "d": 1.0}, "b": [1,2] }"#"##.to_owned(),
        2 => r##"#"{"b": [2, 1], "a": "x"}"#"##.to_owned(),
        _ => r##"#"[]"#"##.to_owned(),
    }
}

type Properties = Vec<(&'static str, String)>;

impl Writer<'_> {
    fn shuffle<T>(&mut self, items: &mut [T]) {
        if let Some(chance) = &mut self.order {
            mix(chance, items);
        }
    }

    fn place(&self, place: u8, token: u8) -> [String; 2] {
        let Site { directory, canary } = self.site;
        let config = format!(
            "new cloud.Config {{ directory = \"{directory}\"; token = formae.value(\"{canary}-token-{token}\").opaque }}"
        );
        [
            format!("local stack{place} = new formae.Stack {{ label = \"s{place}\" }}"),
            format!("local target{place} = new formae.Target {{ label = \"t{place}\"; config = {config} }}"),
        ]
    }

    fn resource(&mut self, it: &Declared) -> String {
        let address = &self.addresses[&it.key];
        let mut properties: Properties = vec![
            ("label", quoted(&address.label)),
            ("stack", format!("stack{}.res", address.stack)),
            ("target", format!("target{}.res", address.target)),
            ("name", quoted(&it.name())),
        ];
        let mut put = |name, value: Option<String>| properties.extend(value.map(|value| (name, value)));
        put("alias", address.alias.as_deref().map(quoted));
        put("group", it.group.map(|group| format!("\"g{group}\"")));
        put("replaceOrder", it.create_first.then(|| quoted("createFirst")));
        put("value", it.value.as_ref().map(|text| self.text(text)));
        put(
            "region",
            it.region.map(|region| quoted(["EU-West", "us-east", "US-East"][usize::from(region % 3)])),
        );
        put("tier", it.tier.map(|tier| format!("\"t{tier}\"")));
        put("password", it.password.map(|value| self.secret(value)));
        if it.key.sort == Sort::Named {
            put("zone", Some(format!("\"z{}\"", it.version)));
        }
        if let (Some((property, _)), Some(parent)) = (it.key.sort.parent(), it.parent) {
            put(property, Some(self.reference(parent, "id")));
        }
        if let Some(tags) = &it.tags {
            let tag = |tag: &u8| {
                format!("new generic.Tag {{ key = \"k{tag}\"; value = \"v{}\" }}", (it.version + tag) % 2)
            };
            let tags = self.set(tags.iter().map(tag).collect());
            properties.push(("tags", tags));
        }
        if let Some(service) = &it.service {
            self.service(service, &mut properties);
        }
        self.shuffle(&mut properties);
        let mut text = format!("local {} = new generic.{} {{\n", variable(it.key), it.key.sort.class());
        for (name, value) in properties {
            let _ = writeln!(text, "  {name} = {value}");
        }
        text + "}"
    }

    fn service(&mut self, it: &Service, properties: &mut Properties) {
        let mut put = |name, value: Option<String>| properties.extend(value.map(|value| (name, value)));
        put("settings", it.settings.as_ref().map(|settings| self.settings(settings)));
        put("rules", it.rules.as_ref().map(|rules| self.rules(rules)));
        put("ports", it.ports.as_ref().map(|ports| list(&numbers(ports))));
        put("zones", it.zones.as_ref().map(|zones| self.set(names("z", zones))));
        put("notes", it.notes.as_ref().map(|notes| self.set(names("n", notes))));
        put("policy", it.policy.map(policy));
        put("document", it.document.map(document));
        put("secret", it.secret.map(|value| self.secret(value)));
        put("uses", it.uses.map(|key| self.reference(key, id_of(key))));
        put("behind", it.behind.map(|key| self.reference(key, id_of(key))));
        put("runsOn", it.runs_on.map(|key| self.reference(key, id_of(key))));
        put("text", it.text.as_ref().map(|text| self.text(text)));
    }

    fn settings(&mut self, it: &Settings) -> String {
        let mut members: Vec<String> = Vec::new();
        members.extend(it.size.map(|size| format!("size = {size}")));
        members.extend(it.engine.map(|engine| format!("engine = \"e{engine}\"")));
        members.extend(it.document.map(|number| format!("document = {}", document(number))));
        if !it.labels.is_empty() {
            let mut labels: Vec<String> =
                it.labels.iter().map(|number| format!("[\"l{number}\"] = \"x{number}\"")).collect();
            self.shuffle(&mut labels);
            members.push(format!("labels = new {{ {} }}", labels.join("; ")));
        }
        self.shuffle(&mut members);
        format!("new generic.Settings {{ {} }}", members.join("; "))
    }

    fn rules(&mut self, rules: &[Rule]) -> String {
        let mut written = Vec::new();
        for rule in rules {
            let mut members = vec![format!("id = \"r{}\"", rule.id)];
            members.extend(rule.action.map(|action| format!("action = \"a{action}\"")));
            members.extend(rule.ports.as_ref().map(|ports| format!("ports = {}", list(&numbers(ports)))));
            members
                .extend(rule.zones.as_ref().map(|zones| format!("zones = {}", self.set(names("z", zones)))));
            self.shuffle(&mut members);
            written.push(format!("new generic.Rule {{ {} }}", members.join("; ")));
        }
        self.set(written)
    }

    fn set(&mut self, mut items: Vec<String>) -> String {
        self.shuffle(&mut items);
        list(&items)
    }

    /// A value of a property that is a secret whatever is said of it.
    fn secret(&self, it: Value) -> String {
        match it {
            Value { opaque: false, once: false, number } => format!("\"{}-{number}\"", self.site.canary),
            value => self.value(value),
        }
    }

    fn value(&self, it: Value) -> String {
        let Value { number, opaque, once } = it;
        let opaque = if opaque { ".opaque" } else { "" };
        let once = if once { ".setOnce" } else { "" };
        format!("formae.value(\"{}-{number}\"){opaque}{once}", self.site.canary)
    }

    fn reference(&self, key: Key, property: &str) -> String {
        let Some(to) = self.addresses.get(&key) else { return "null".to_owned() };
        format!(
            "new formae.Resolvable {{ label = \"{}\"; type = \"{}\"; stack = \"s{}\"; property = \"{property}\" }}",
            to.label,
            key.sort.type_name(),
            to.stack
        )
    }

    fn text(&self, text: &Text) -> String {
        match text {
            Text::Plain(number) => format!("\"plain-{number}\""),
            Text::Id(key) => self.reference(*key, id_of(*key)),
            Text::Name(key) => self.reference(*key, "name"),
            Text::Around(key) => {
                format!("formae.embed(\"of \\({}) and more\")", self.reference(*key, id_of(*key)))
            }
            Text::SecretOf(key) => format!("({}).opaque", self.reference(*key, "secret")),
            Text::Value(value) => self.value(*value),
        }
    }
}

/// The property that a resource is identified by.
fn id_of(key: Key) -> &'static str {
    if key.sort == Sort::Named { "name" } else { "id" }
}

fn numbers(of: &[u8]) -> Vec<String> {
    of.iter().map(ToString::to_string).collect()
}

fn names(letter: &str, of: &[u8]) -> Vec<String> {
    of.iter().map(|number| format!("\"{letter}{number}\"")).collect()
}

fn policy(number: u8) -> String {
    format!("new {{ [\"allow\"] = \"p{}\"; [\"to\"] = List({number}, 2, 1) }}", number / 2)
}

fn list(items: &[String]) -> String {
    if items.is_empty() { "new {}".to_owned() } else { format!("new {{ {} }}", items.join("; ")) }
}
