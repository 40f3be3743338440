//! Distributes the definitions over Pkl files, one for each file of the configuration.
//!
//! Terraform's files may use each other in cycles, and only the forma gets the values of variables. So the other files import
//! nothing from each other. The forma amends each with itself as `main`, through which they reach everything else.

use crate::Source;
use crate::comments::Comments;
use crate::draft::Part;
use crate::names::{comment, string, symbols_in};
use crate::translator::{Definition, Section, Translator, site};
use crate::variables::{PROPERTIES, no_value};
use formwork_hcl::TopLevelBlock;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// The name of the forma's file.
pub const MAIN: &str = "main.pkl";
/// Separates the texts of the files while the names are chosen.
const NEXT_FILE: &str = "\u{5}";

/// The members that one file gives the forma.
#[derive(Default)]
pub(crate) struct FileMembers {
    pub(crate) resources: Vec<String>,
    pub(crate) outputs: Vec<String>,
}

/// The name of the Pkl file for each file of the configuration. The names avoid those of existing files.
pub(crate) fn file_names(source: &Source<'_>) -> BTreeMap<String, String> {
    let mut taken: BTreeSet<String> = source.taken_files.iter().map(|name| name.to_lowercase()).collect();
    taken.insert(MAIN.to_owned());
    let files: BTreeSet<&String> =
        source.configuration.blocks.iter().map(|declared| &declared.file).collect();
    let mut names = BTreeMap::new();
    for file in files {
        let stem = file.trim_end_matches(".json").rsplit_once('.').map_or("", |(stem, _)| stem);
        let stem = stem.replace(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_', "-");
        // Commands would take a name that begins with a dash for a flag.
        let stem = if stem.starts_with('-') { format!("file{stem}") } else { stem };
        let mut name = format!("{stem}.pkl");
        let mut number = 1;
        while stem != "main" && !taken.insert(name.to_lowercase()) {
            number += 1;
            name = format!("{stem}-{number}.pkl");
        }
        names.insert(file.clone(), name);
    }
    names
}

/// The definitions that are written, and their files.
struct Layout {
    /// The definitions in their order, each with its file. An import has none, since each file has its own.
    placed: Vec<(Definition, Option<String>)>,
    /// The files of the symbols that other files must qualify.
    homes: BTreeMap<String, String>,
    /// The file with the class of the variables.
    settings: String,
    /// For each file, the symbol by which the others name it.
    handles: BTreeMap<String, String>,
    /// The files that the forma amends. Another one has only classes.
    amended: BTreeSet<String>,
}

impl Layout {
    /// The texts of the definitions in one section of a file.
    fn texts(&self, file: &str, section: Section) -> Vec<&str> {
        let own =
            self.placed.iter().filter(|(own, home)| own.section == section && home.as_deref() == Some(file));
        own.map(|(definition, _)| definition.text.as_str()).collect()
    }

    /// The symbols in a file's text that another file defines.
    fn foreign(&self, file: &str, text: &str) -> BTreeSet<String> {
        let is_foreign = |symbol: &&str| self.homes.get(*symbol).is_some_and(|home| home != file);
        symbols_in(text).filter(is_foreign).map(str::to_owned).collect()
    }

    /// Qualifies the symbols in a file's text that other files define, and removes `local` from the file's own
    /// definitions that are `shared` with other files.
    fn linked(&self, file: &str, text: &str, shared: &BTreeSet<String>) -> String {
        let mut linked = text.to_owned();
        for symbol in self.foreign(file, text) {
            linked = linked.replace(&symbol, &format!("{}.{symbol}", self.handles[&self.homes[&symbol]]));
        }
        // A property of the forma that is not `hidden` would be rendered in its output.
        let modifier = if file == MAIN { "hidden " } else { "" };
        for symbol in shared.iter().filter(|symbol| self.homes[*symbol] == file) {
            linked = linked
                .replace(&format!("local {symbol}"), &format!("{modifier}{symbol}"))
                .replace(&format!("local function {symbol}"), &format!("function {symbol}"));
        }
        linked
    }

    /// The `import` lines for the modules that a text uses.
    fn imports(&self, text: &str) -> String {
        let used: BTreeSet<&str> = symbols_in(text).collect();
        let imports = self.placed.iter().map(|(definition, _)| definition).filter(|definition| {
            definition.section == Section::Import && used.contains(definition.symbol.as_str())
        });
        imports.map(|definition| definition.text.as_str()).collect::<Vec<_>>().join("\n")
    }
}

impl Translator<'_> {
    /// The name of the Pkl file for a block.
    pub(crate) fn file_of(&self, declared: &TopLevelBlock) -> String {
        self.files.get(&declared.file).map_or(MAIN, String::as_str).to_owned()
    }

    /// Puts the definition of a symbol into the file for a block.
    pub(crate) fn assign_file(&mut self, symbol: &str, declared: &TopLevelBlock) {
        self.homes.insert(symbol.to_owned(), self.file_of(declared));
    }

    /// The files, with the definitions that they use. The forma is the first.
    pub(crate) fn assemble(
        &mut self,
        members: &BTreeMap<String, FileMembers>,
    ) -> Result<Vec<Part>, Vec<String>> {
        let formae = self.formae();
        let stack = self.stack_label();
        // Only definitions that are used are written. Targets always count as used, since a resource does not name its
        // target if there is only one.
        let always = self
            .definitions
            .iter()
            .filter(|own| matches!(own.section, Section::Target | Section::Declaration));
        let mut roots: Vec<&str> = always.map(|definition| definition.symbol.as_str()).collect();
        roots.extend(members.values().flat_map(|members| &members.outputs).map(String::as_str));
        roots.push(&formae);
        roots.push(&stack);
        let guards = self.guards(&self.used_by(roots.clone(), |_| true));
        roots.push(&guards);
        let used: BTreeSet<String> = self.used_by(roots, |_| true).into_iter().map(str::to_owned).collect();
        self.check_variables_have_values(&used)?;
        self.comment_variables();
        let mut layout = self.layout(&used, members, &guards);
        let mut bodies = BTreeMap::new();
        for file in layout.handles.keys().filter(|file| *file != MAIN) {
            bodies.insert(file.clone(), part_body(&layout, file, members.get(file)));
        }
        let forma = self.forma_body(&mut layout, members, &guards);
        bodies.insert(MAIN.to_owned(), forma);
        let shared: BTreeSet<String> =
            bodies.iter().flat_map(|(file, body)| layout.foreign(file, body)).collect();
        let mut parts: Vec<Part> = Vec::new();
        for (file, body) in &bodies {
            let linked = layout.linked(file, body, &shared);
            let text = format!("{}{}", self.heading(file), with_imports(&layout, file, &linked));
            parts.insert(if file == MAIN { 0 } else { parts.len() }, Part { name: file.clone(), text });
        }
        let properties =
            if self.names.has_property("properties") { "module.properties" } else { "properties" };
        // The files are resolved as one text, so that a symbol has the same name in each.
        let whole = parts.iter().map(|part| part.text.as_str()).collect::<Vec<_>>().join(NEXT_FILE);
        let whole = self.names.resolve(&whole).replace(PROPERTIES, properties);
        for (part, text) in parts.iter_mut().zip(whole.split(NEXT_FILE)) {
            text.clone_into(&mut part.text);
        }
        Ok(parts)
    }

    /// The symbols that the `open` texts use, directly or through the definitions for which `follows` is true.
    pub(crate) fn used_by<'t>(
        &'t self,
        mut open: Vec<&'t str>,
        follows: impl Fn(&Definition) -> bool,
    ) -> BTreeSet<&'t str> {
        let followed = self.definitions.iter().filter(|definition| follows(definition));
        let texts: BTreeMap<&str, &str> =
            followed.map(|own| (own.symbol.as_str(), own.text.as_str())).collect();
        let mut used = BTreeSet::new();
        while let Some(text) = open.pop() {
            let new = symbols_in(text).filter(|symbol| used.insert(*symbol));
            open.extend(new.filter_map(|symbol| texts.get(symbol).copied()));
        }
        used
    }

    /// Fails for the variables among the `used` symbols that have no value.
    fn check_variables_have_values(&self, used: &BTreeSet<String>) -> Result<(), Vec<String>> {
        let is_used =
            |name: &str| self.names.find(&format!("var.{name}")).is_some_and(|symbol| used.contains(&symbol));
        let names = self.variables.iter().map(|variable| variable.name.as_str());
        let unset: Vec<String> = names
            .filter(|name| self.source.variables.get(name).is_none() && is_used(name))
            .map(no_value)
            .collect();
        if unset.is_empty() { Ok(()) } else { Err(unset) }
    }

    /// Puts the comments of each `variable` block above its definition.
    fn comment_variables(&mut self) {
        let source = self.source;
        for declared in source.configuration.of_kind("variable") {
            let symbol = self.names.find(&format!("var.{}", declared.label(0).unwrap_or_default()));
            let comments = self.block_comments(declared);
            if let Some(definition) =
                self.definitions.iter_mut().find(|own| Some(&own.symbol) == symbol.as_ref())
            {
                definition.text.insert_str(0, &comments);
            }
        }
    }

    /// Assigns a file to each used definition. One that comes from no block goes to the only file that uses it, or
    /// else to the forma.
    fn layout(
        &mut self,
        used: &BTreeSet<String>,
        members: &BTreeMap<String, FileMembers>,
        guards: &str,
    ) -> Layout {
        let first_variable = self.source.configuration.of_kind("variable").next();
        let settings = first_variable.map_or_else(|| MAIN.to_owned(), |declared| self.file_of(declared));
        let given_home = |definition: &Definition| match definition.section {
            Section::Class | Section::Variable => Some(&settings),
            _ => self.homes.get(&definition.symbol),
        };
        let written = || self.definitions.iter().filter(|definition| used.contains(&definition.symbol));
        let mut texts: BTreeMap<&str, Vec<&str>> = BTreeMap::from([(MAIN, vec![guards])]);
        for (file, members) in members {
            texts.entry(file).or_default().extend(members.outputs.iter().map(String::as_str));
        }
        for definition in written() {
            let is_target = definition.section == Section::Target;
            if let Some(file) = given_home(definition).map(String::as_str).or(is_target.then_some(MAIN)) {
                texts.entry(file).or_default().extend([definition.symbol.as_str(), definition.text.as_str()]);
            }
        }
        // Find the files that use each symbol, following the definitions that have no file yet.
        let mut users: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (file, texts) in texts {
            for symbol in self.used_by(texts, |definition| given_home(definition).is_none()) {
                users.entry(symbol).or_default().push(file);
            }
        }
        let home = |definition: &Definition| {
            let chosen = match users.get(definition.symbol.as_str()).map(Vec::as_slice) {
                Some([only]) => *only,
                _ => MAIN,
            };
            let file = given_home(definition).map_or(chosen, String::as_str);
            (definition.section != Section::Import).then(|| file.to_owned())
        };
        let placed: Vec<_> = written().map(|definition| (definition.clone(), home(definition))).collect();
        let named =
            placed.iter().filter(|(own, _)| !matches!(own.section, Section::Class | Section::Variable));
        let homes: BTreeMap<String, String> =
            named.filter_map(|(definition, home)| Some((definition.symbol.clone(), home.clone()?))).collect();
        let amended = homes.values().chain(members.keys()).cloned().collect();
        let mut files: BTreeSet<String> = placed.iter().filter_map(|(_, home)| home.clone()).collect();
        files.extend(members.keys().cloned().chain([MAIN.to_owned()]));
        let handle = |file: String| {
            let stem = file.trim_end_matches(".pkl");
            let wishes = [stem, &format!("{stem}_file"), &format!("file_{stem}")];
            let symbol = self.names.symbol(&format!("file {file}"), &wishes);
            (file, symbol)
        };
        Layout { placed, homes, settings, amended, handles: files.into_iter().map(handle).collect() }
    }

    /// The forma without its imports.
    fn forma_body(
        &mut self,
        layout: &mut Layout,
        members: &BTreeMap<String, FileMembers>,
        guards: &str,
    ) -> String {
        let mut text = classes(layout, MAIN);
        if layout.settings == MAIN && !text.is_empty() {
            text.push_str("properties: Settings\n\n");
        } else if !layout.texts(&layout.settings, Section::Variable).is_empty() {
            let stem = layout.settings.trim_end_matches(".pkl");
            let symbol = self.names.symbol("settings", &[stem, &format!("{stem}_types"), "variable_types"]);
            let _ = writeln!(text, "properties: {symbol}.Settings\n");
            let import = format!("import {} as {symbol}", string(&layout.settings));
            layout.placed.push((Definition { symbol, section: Section::Import, text: import }, None));
        }
        let main = &layout.handles[MAIN];
        let targets = layout.placed.iter().filter(|(definition, _)| definition.section == Section::Target);
        let mut resources: Vec<String> = targets.map(|(definition, _)| definition.symbol.clone()).collect();
        let mut outputs: Vec<String> = Vec::new();
        for (file, handle) in &layout.handles {
            let own = members.get(file);
            if file == MAIN {
                resources.extend(own.into_iter().flat_map(|own| own.resources.clone()));
                outputs.extend(own.into_iter().flat_map(|own| own.outputs.clone()));
            } else if layout.amended.contains(file) {
                let _ = writeln!(text, "hidden {handle} = (import({})) {{ {main} = module }}", string(file));
                if own.is_some_and(|own| !own.resources.is_empty()) {
                    resources.push(format!("...{handle}.resources"));
                }
                if own.is_some_and(|own| !own.outputs.is_empty()) {
                    outputs.push(format!("{}\n...{handle}.outputs", site("")));
                }
            }
        }
        let outputs = if outputs.is_empty() {
            String::new()
        } else {
            format!("outputs {{\n{}\n}}\n", outputs.join("\n"))
        };
        format!(
            "{text}\n{}forma {{\n{guards}{}\n\nnew {}.Stack {{\nlabel = {}\n{outputs}}}\n}}",
            definitions(layout, MAIN),
            resources.join("\n"),
            self.formae(),
            self.stack_label()
        )
    }

    /// The comments at the top of a file: its origin, and those of a block that has no counterpart.
    fn heading(&self, file: &str) -> String {
        let mut blocks = self.source.configuration.blocks.iter();
        let Some(first) = blocks.find(|declared| self.file_of(declared) == file) else {
            return String::new();
        };
        let mut lines: Vec<String> = Vec::new();
        if file != MAIN {
            lines.push(comment(&format!("Translated from {}.", first.file)));
        }
        if first.kind() == "terraform" {
            lines.extend(self.comment_lines(&Comments::around(&first.block)));
        }
        if lines.is_empty() { String::new() } else { lines.join("\n") + "\n\n" }
    }
}

/// The classes of a file's variables.
fn classes(layout: &Layout, file: &str) -> String {
    let variables = layout.texts(file, Section::Variable);
    if variables.is_empty() {
        return String::new();
    }
    let others = layout.texts(file, Section::Class).join("\n\n");
    format!("{others}\n\nclass Settings {{\n{}\n}}\n\n", variables.join("\n\n"))
}

/// The locals, targets and resources of a file.
fn definitions(layout: &Layout, file: &str) -> String {
    format!(
        "{}\n\n{}\n\n{}\n\n{}\n",
        layout.texts(file, Section::Local).join("\n"),
        layout.texts(file, Section::Target).join("\n\n"),
        layout.texts(file, Section::Declaration).join("\n\n"),
        site("")
    )
}

/// The text of a file other than the forma, without its imports.
fn part_body(layout: &Layout, file: &str, members: Option<&FileMembers>) -> String {
    let mut text = classes(layout, file) + &definitions(layout, file);
    if let Some(FileMembers { resources, outputs }) = members {
        if !resources.is_empty() {
            let _ = writeln!(text, "resources = new Listing {{\n{}\n}}\n", resources.join("\n"));
        }
        if !outputs.is_empty() {
            let _ = writeln!(text, "outputs = new Dynamic {{\n{}\n}}", outputs.join("\n"));
        }
    }
    text
}

/// A file's text with its imports, and with the members through which it reaches the other files.
fn with_imports(layout: &Layout, file: &str, body: &str) -> String {
    let imports = layout.imports(body);
    if file == MAIN {
        return format!("extends \"@formae/forma.pkl\"\n\n{imports}\n\n{body}");
    }
    let main = &layout.handles[MAIN];
    let mut links =
        format!("/// The forma, which has the variables and the other files.\nhidden {main}: Module\n");
    if body.contains(PROPERTIES) {
        let _ = writeln!(links, "hidden properties = {main}.properties");
    }
    for handle in layout.handles.values().filter(|handle| *handle != main && body.contains(handle.as_str())) {
        let _ = writeln!(links, "local {handle} = {main}.{handle}");
    }
    format!("{imports}\n\n{}\n{body}", if layout.amended.contains(file) { links.as_str() } else { "" })
}
