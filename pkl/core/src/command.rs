//! Describes and runs modules that extend `pkl:Command`, Pkl's template for command-line tools. The host splits the
//! command line into options.

mod values;

use pkl_parser::Symbol;
use pkl_parser::ast::ModifierKind;

use crate::detail::DetailedError;
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::native::args;
use crate::session::{Handle, Session};
use crate::value::{ClassId, ObjectId, Value};
use crate::vm::referent::Referent;
use crate::vm::{Known, Vm};

const MODULE: &str = "pkl:Command";
/// How deep subcommands may nest.
const MAX_SUBCOMMAND_DEPTH: usize = 32;

/// A command of one evaluation.
#[derive(Clone, Debug)]
pub struct Command {
    /// The word that selects it.
    pub name: String,
    /// Its description, for help.
    pub description: Option<String>,
    /// Whether help leaves it out.
    pub is_hidden: bool,
    /// Whether it runs only with a subcommand.
    pub needs_subcommand: bool,
    /// Its flags and arguments, in the order of their declaration.
    pub options: Vec<CommandOption>,
    /// The commands below it.
    pub subcommands: Vec<Self>,
    object: ObjectId,
    class: Option<ClassId>,
}

/// How an option is written on a command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OptionKind {
    /// `--name VALUE`
    Flag,
    /// `--name` or `--no-name`; its one text is `true` or `false`.
    Switch,
    /// `--name`, any number of times; its one text is that number.
    Counter,
    /// A value by its position.
    Argument,
}

/// A property of a command's options.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct CommandOption {
    /// The property's name.
    pub name: String,
    /// Its doc comment.
    pub help: Option<String>,
    /// How it is written.
    pub kind: OptionKind,
    /// The letter that stands for it.
    pub short: Option<char>,
    /// The placeholder that help shows for a value.
    pub metavar: String,
    /// Whether help leaves it out.
    pub is_hidden: bool,
    /// Whether each occurrence counts, and not only the last.
    pub is_multiple: bool,
    /// Whether it must be given.
    pub is_required: bool,
    /// Its type, without null.
    ty: Referent,
    has_default: bool,
    convert: Option<Value>,
    transform: Option<Value>,
}

/// The output of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CommandOutput {
    /// `output.bytes`
    pub bytes: Vec<u8>,
    /// The paths and contents of `output.files`.
    pub files: Vec<(String, Vec<u8>)>,
}

impl<E: From<DetailedError>> Session<'_, '_, E> {
    /// The evaluated module as a command.
    ///
    /// # Errors
    /// It does not extend `pkl:Command`, or declares options that no command line can set.
    pub fn command(&mut self) -> std::result::Result<Command, E> {
        let Handle(module) = self.module();
        self.attempt(|vm| vm.command(module, 0))
    }

    /// Runs the last of some commands, each a subcommand of the one before. Each comes with the texts that were given
    /// for each of its options. Modules that options import are relative to the URI `directory`, which ends with `/`.
    ///
    /// # Errors
    /// A text does not fit its option, or the command fails.
    pub fn run_command(
        &mut self,
        line: &[(&Command, Vec<Vec<String>>)],
        directory: &str,
    ) -> std::result::Result<CommandOutput, E> {
        let mut last = None;
        for (command, texts) in line {
            last = Some(self.attempt(|vm| vm.with_options(command, texts, last, directory))?);
        }
        let command = last.unwrap_or_else(|| args::object(self.module().0));
        Ok(CommandOutput { bytes: self.bytes_of(command)?, files: self.files_of(command)? })
    }
}

/// The annotation of an option, with the kind that it says.
type Annotated = (OptionKind, Value);

/// The error for a command or option that is declared wrongly.
fn invalid(message: String) -> Failure {
    Raised::new(ErrorCode::InvalidDeclaration, message)
}

impl Vm<'_> {
    /// A property, unless the value lacks it or it is null.
    fn setting(&mut self, of: Option<Value>, name: &str) -> Result<Option<Value>> {
        let Some(of) = of else { return Ok(None) };
        Ok(self.find_property(of, self.store.symbol(name))?.filter(|value| !value.is_null()))
    }

    /// Reads a property as text; `None` if it is missing or null.
    fn text_setting(&mut self, of: Option<Value>, name: &str) -> Result<Option<String>> {
        self.setting(of, name)?.map(|value| self.display_text(value)).transpose()
    }

    /// Reads the description of the command `value` and of its subcommands. `depth` counts the commands above it.
    fn command(&mut self, value: Value, depth: usize) -> Result<Command> {
        let template = self.load_module(MODULE)?;
        let class = self.class_of(value)?;
        let template = self.heap.object(self.module_object(template)?).class;
        if !self.is_subclass(class, template) {
            let message = format!("Module `{}` is not a command.", self.class_name(class));
            return Err(invalid(message).with_hint("Begin it with `extends \"pkl:Command\"`."));
        }
        if depth > MAX_SUBCOMMAND_DEPTH {
            return Err(invalid(format!("Subcommands are nested more than {MAX_SUBCOMMAND_DEPTH} deep.")));
        }
        let info = self.setting(Some(value), "command")?;
        let name = self.text_setting(info, "name")?.unwrap_or_default();
        let mut subcommands: Vec<Command> = Vec::new();
        if let Some(Value::Object(listed)) = self.setting(info, "subcommands")? {
            for subcommand in self.elements(listed)? {
                let subcommand = self.command(subcommand, depth + 1)?;
                if subcommands.iter().any(|other| other.name == subcommand.name) {
                    return Err(invalid(format!(
                        "Command `{name}` has two subcommands named `{}`.",
                        subcommand.name
                    )));
                }
                subcommands.push(subcommand);
            }
        }
        // A command whose `options` has the plain type `Typed` takes no options.
        let class = match self.property_referent(class, self.store.symbol("options"))? {
            Referent::Class(class, _) if self.is_known(class, Known::Typed) => None,
            Referent::Class(class, _) if self.is_kind(class, Known::Typed)? => Some(class),
            _ => return Err(invalid(format!("The type of `options` of command `{name}` must be a class."))),
        };
        let options = class.map_or(Ok(Vec::new()), |class| self.options_of(class))?;
        Ok(Command {
            name,
            description: self.text_setting(info, "description")?,
            is_hidden: self.setting(info, "hide")?.is_some_and(Value::is_true),
            needs_subcommand: self.setting(info, "noOp")?.is_some_and(Value::is_true),
            options,
            subcommands,
            object: args::object(value),
            class,
        })
    }

    /// Describes each property of an options class that a command line can set, in the order of declaration.
    fn options_of(&mut self, class: ClassId) -> Result<Vec<CommandOption>> {
        self.check_instantiable(class)?;
        let shape = self.heap.object(self.class_definer(class)).shape;
        let mut options = Vec::new();
        for key in self.heap.shapes.get(shape).keys().to_vec() {
            let crate::heap::PropertyKey::Named(name) = key else { continue };
            let not_settable = [ModifierKind::Hidden, ModifierKind::Fixed, ModifierKind::Const];
            let property = self.heap.properties_of(class).get(&name);
            if property
                .is_some_and(|property| !not_settable.iter().any(|kind| property.modifiers.contains(*kind)))
            {
                options.push(self.option(class, name)?);
            }
        }
        Ok(options)
    }

    /// Finds a property's doc comment and its `pkl:Command` annotation, each in the most derived class that has one.
    fn doc_and_annotation(
        &mut self,
        class: ClassId,
        name: Symbol,
    ) -> Result<(Option<String>, Option<Annotated>)> {
        let mut help = None;
        let mut found = None;
        // `display` lists the ancestors from the root down, so a subclass's declaration wins.
        for declaring in self.class(class).display.clone() {
            let module = self.class(declaring).module;
            let members = self.class(declaring).members;
            let declared = members.named_properties().find(|(other, _)| *other == name);
            let Some(node) = declared.and_then(|(_, member)| member.ast) else { continue };
            let ir = self.module(module).ir;
            help = ir.ast[node].doc.map(|doc| doc.text(&ir.source).to_string()).or(help);
            for annotation in self.annotation_objects(module, &ir.scope, ir.ast[node].annotations)? {
                let class = self.class_of(annotation)?;
                let kinds = [
                    ("Flag", OptionKind::Flag),
                    ("BooleanFlag", OptionKind::Switch),
                    ("CountedFlag", OptionKind::Counter),
                    ("Argument", OptionKind::Argument),
                ];
                let kind = kinds.iter().find(|(name, _)| self.class(class).full_name.is("pkl.Command", name));
                found = kind.map(|(_, kind)| (*kind, annotation)).or(found);
            }
        }
        Ok((help, found))
    }

    /// Describes the option for one property of `class`, and checks that its type can be parsed from text.
    fn option(&mut self, class: ClassId, symbol: Symbol) -> Result<CommandOption> {
        let name = self.text_of(symbol).to_string();
        let property = self.heap.properties_of(class)[&symbol];
        if property.typed.is_none() {
            return Err(invalid(format!("Option `{name}` needs a type annotation.")));
        }
        let (help, annotated) = self.doc_and_annotation(class, symbol)?;
        let kind = annotated.map_or(OptionKind::Flag, |(kind, _)| kind);
        let annotation = annotated.map(|(_, annotation)| annotation);
        // Remove `Null` from the type: it only makes the option optional.
        let declared = self.property_referent(class, symbol)?;
        let (null, mut members): (Vec<_>, Vec<_>) =
            declared.members().iter().cloned().partition(|member| self.is_class(member, Known::Null));
        let ty = if members.len() == 1 { members.remove(0) } else { Referent::Union(members) };
        let convert = self.setting(annotation, "convert")?;
        let transform = self.setting(annotation, "transformAll")?;
        let is_collection = self.collection_kind(&ty).is_some();
        let fits = match kind {
            OptionKind::Switch => self.is_class(&ty, Known::Boolean),
            OptionKind::Counter => self.is_class(&ty, Known::Int) || matches!(ty, Referent::Sized(_)),
            OptionKind::Flag | OptionKind::Argument => {
                convert.or(transform).is_some() || self.is_parsable(&ty)
            }
        };
        if !fits {
            let message = format!("Option `{name}` cannot have type `{}`.", self.referent_text(&ty));
            return Err(invalid(message)
                .with_hint("Annotate it with `@Flag` or `@Argument`, and set `convert` there."));
        }
        // A literal or a union may have a default by its type.
        let is_choice = ty.members().iter().all(|member| matches!(member, Referent::Literal(_)));
        let has_default = property.member.source_is_code()
            || !null.is_empty()
            || is_choice && !self.default_of_property(property.class, property.member)?.is_null();
        let is_multiple = self.setting(annotation, "multiple")?.map_or(is_collection, Value::is_true);
        Ok(CommandOption {
            help,
            kind,
            short: self.text_setting(annotation, "shortName")?.and_then(|short| short.chars().next()),
            metavar: self.text_setting(annotation, "metavar")?.unwrap_or_else(|| self.metavar(&ty)),
            is_hidden: self.setting(annotation, "hide")?.is_some_and(Value::is_true),
            is_multiple,
            is_required: !has_default && !is_multiple && kind != OptionKind::Counter,
            name,
            ty,
            has_default,
            convert,
            transform,
        })
    }

    /// Copies the command's object, and sets its `options` from the command line's texts and its `parent`.
    fn with_options(
        &mut self,
        command: &Command,
        texts: &[Vec<String>],
        parent: Option<ObjectId>,
        directory: &str,
    ) -> Result<ObjectId> {
        let mut set =
            Vec::from_iter(parent.map(|parent| (self.store.symbol("parent"), Value::Object(parent))));
        if let Some(class) = command.class {
            let mut properties = Vec::new();
            for (option, texts) in command.options.iter().zip(texts) {
                // An option that was not given keeps its default, if it has one.
                if !(texts.is_empty() && option.has_default) {
                    properties.push((
                        self.store.symbol(&option.name),
                        self.option_value(option, texts, directory)?,
                    ));
                }
            }
            let options = self.make_typed(class, &properties);
            // A constraint is checked also where the command does not use the option.
            for (name, _) in properties {
                self.read_property(options, name)?;
            }
            set.push((self.store.symbol("options"), options));
        }
        let object = self.unevaluated_copy(command.object);
        self.give_properties(object, &set);
        Ok(object)
    }
}
