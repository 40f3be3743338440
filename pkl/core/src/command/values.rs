//! Converts the texts of a command line to the values of a `pkl:Command` module's options.

use super::{CommandOption, OptionKind};
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::native::args;
use crate::value::Value;
use crate::vm::referent::Referent;
use crate::vm::{Known, Vm};

const YES: [&str; 6] = ["true", "t", "1", "yes", "y", "on"];
const NO: [&str; 6] = ["false", "f", "0", "no", "n", "off"];

impl Vm<'_> {
    /// The collection class of a type, if it has one. Each occurrence of such an option adds an item.
    pub(super) fn collection_kind(&self, ty: &Referent) -> Option<Known> {
        [Known::Listing, Known::List, Known::Set, Known::Mapping, Known::Map]
            .into_iter()
            .find(|kind| self.is_class(ty, *kind))
    }

    /// The types to which one occurrence is parsed: one for a scalar or an element, two for `key=value`.
    fn parts_of<'t>(&self, ty: &'t Referent) -> &'t [Referent] {
        match ty {
            Referent::Class(_, args)
                if self.collection_kind(ty).is_some() || self.is_class(ty, Known::Pair) =>
            {
                args
            }
            other => std::slice::from_ref(other),
        }
    }

    /// The placeholder that help shows for a scalar type; `None` for a type that has no built-in parser.
    fn scalar_name(&self, ty: &Referent) -> Option<String> {
        let names = [
            (Known::String, "text"),
            (Known::Int, "int"),
            (Known::Float, "float"),
            (Known::Number, "number"),
            (Known::Boolean, "true|false"),
        ];
        match ty {
            Referent::Literal(text) => Some(text.to_string()),
            Referent::Sized(_) => Some("int".to_owned()),
            Referent::Union(members)
                if members.iter().all(|member| matches!(member, Referent::Literal(_))) =>
            {
                Some(
                    members
                        .iter()
                        .filter_map(|member| self.scalar_name(member))
                        .collect::<Vec<_>>()
                        .join("|"),
                )
            }
            _ => {
                names.iter().find(|(known, _)| self.is_class(ty, *known)).map(|(_, name)| (*name).to_owned())
            }
        }
    }

    /// Whether an option of this type can be parsed without a `convert` function.
    pub(super) fn is_parsable(&self, ty: &Referent) -> bool {
        self.parts_of(ty).iter().all(|part| self.scalar_name(part).is_some())
    }

    /// The placeholder that help shows for an option's value, such as `text=int`.
    pub(super) fn metavar(&self, ty: &Referent) -> String {
        let names =
            self.parts_of(ty).iter().map(|part| self.scalar_name(part).unwrap_or_else(|| "value".to_owned()));
        names.collect::<Vec<_>>().join("=")
    }

    /// Parses `text` as a number, Boolean, string or string literal; `None` if it does not fit `ty`.
    fn scalar(&mut self, ty: &Referent, text: &str) -> Option<Value> {
        let is = |known| self.is_class(ty, known);
        let int = text.parse().ok().map(Value::Int);
        let float = text.parse().ok().map(Value::Float);
        let is_among = |words: [&str; 6]| words.iter().any(|word| word.eq_ignore_ascii_case(text));
        match ty {
            _ if is(Known::Int) || matches!(ty, Referent::Sized(_)) => int,
            _ if is(Known::Float) => float,
            _ if is(Known::Number) => int.or(float),
            _ if is(Known::Boolean) => (is_among(YES) || is_among(NO)).then(|| Value::boolean(is_among(YES))),
            _ if is(Known::String) || ty.members().contains(&Referent::Literal(text.into())) => {
                Some(self.heap.string(text))
            }
            _ => None,
        }
    }

    /// Parses one occurrence of an option. `key=value` becomes a `Pair` if the type has two parts.
    fn parse_text(&mut self, option: &CommandOption, text: &str) -> Option<Value> {
        match self.parts_of(&option.ty) {
            // Only `transformAll` can make sense of it.
            _ if !self.is_parsable(&option.ty) => Some(self.heap.string(text)),
            [first, second] => {
                let (left, right) = text.split_once('=')?;
                let pair = (self.scalar(first, left)?, self.scalar(second, right)?);
                Some(Value::Pair(self.heap.add_pair(pair)))
            }
            parts => self.scalar(parts.first()?, text),
        }
    }

    /// The value of an option that was given these texts.
    pub(super) fn option_value(
        &mut self,
        option: &CommandOption,
        texts: &[String],
        directory: &str,
    ) -> Result<Value> {
        let mut values = Vec::with_capacity(texts.len());
        for text in texts {
            let value = if let Some(convert) = option.convert {
                let text = self.heap.string(text.as_str());
                self.apply(convert, &[text])?
            } else {
                self.parse_text(option, text).ok_or_else(|| self.invalid_value_error(option, text))?
            };
            values.push(self.with_imports(value, directory)?);
        }
        if let Some(transform) = option.transform {
            let all = Value::List(self.heap.add_list(values));
            let value = self.apply(transform, &[all])?;
            return self.with_imports(value, directory);
        }
        // What a converter makes of a single text is the whole value.
        let declared = self.collection_kind(&option.ty);
        let collection = if option.is_multiple || option.convert.is_none() { declared } else { None };
        match collection {
            Some(Known::Listing) => self.make_listing(&values),
            Some(Known::List) => Ok(Value::List(self.heap.add_list(values))),
            Some(Known::Set) => self.make_set(&values),
            Some(kind) => {
                // A `Map` or `Mapping`: each occurrence must be a pair of key and value.
                let pair = self.known(Known::Pair)?;
                values.iter().try_for_each(|value| self.check_class(*value, pair))?;
                let pairs: Vec<_> = values.iter().map(|value| args::pair(self, *value)).collect();
                let map = self.make_map(&pairs)?;
                if kind == Known::Map {
                    Ok(map)
                } else {
                    self.call_method(map, self.store.symbol("toMapping"), &[])
                }
            }
            None if option.kind == OptionKind::Counter => Ok(values.pop().unwrap_or(Value::Int(0))),
            // For a single value, the last occurrence wins.
            None => values.pop().ok_or_else(|| {
                Raised::new(ErrorCode::InvalidArgument, format!("Option `{}` is missing.", option.name))
            }),
        }
    }

    /// The error for a text that does not fit its option's type.
    fn invalid_value_error(&self, option: &CommandOption, text: &str) -> Failure {
        let message = format!("Invalid value `{text}` for option `{}`.", option.name);
        Raised::new(ErrorCode::InvalidArgument, message)
            .with_hint(format!("Write it as <{}>.", self.metavar(&option.ty)))
    }

    /// A value with modules in place of the `Import`s that it is or holds.
    fn with_imports(&mut self, value: Value, directory: &str) -> Result<Value> {
        self.check_stack()?;
        let each = |vm: &mut Self, all: Vec<Value>| {
            all.into_iter().map(|one| vm.with_imports(one, directory)).collect::<Result<Vec<_>>>()
        };
        match value {
            Value::List(id) => {
                each(self, self.heap.list(id).to_vec()).map(|all| Value::List(self.heap.add_list(all)))
            }
            Value::Set(id) => each(self, self.heap.set(id).to_vec()).and_then(|all| self.make_set(&all)),
            Value::Pair(id) => {
                let parts = each(self, <[Value; 2]>::from(*self.heap.pair(id)).to_vec())?;
                Ok(Value::Pair(self.heap.add_pair((parts[0], parts[1]))))
            }
            Value::Map(id) => {
                let keys = each(self, self.heap.map_keys(id).to_vec())?;
                let values = each(self, self.heap.map_values(id).to_vec())?;
                self.make_map(&keys.into_iter().zip(values).collect::<Vec<_>>())
            }
            Value::Object(id)
                if self.class(self.heap.object(id).class).full_name.is("pkl.Command", "Import") =>
            {
                self.imported(value, directory)
            }
            other => Ok(other),
        }
    }

    /// Loads the module that an `Import` object names, or for a glob a `Mapping` from URIs to modules.
    fn imported(&mut self, import: Value, directory: &str) -> Result<Value> {
        let load = |vm: &mut Self, uri: &str| {
            vm.load_module(uri).and_then(|id| vm.module_object(id)).map(Value::Object)
        };
        let uri = self.text_setting(Some(import), "uri")?.unwrap_or_default();
        if !self.setting(Some(import), "glob")?.is_some_and(Value::is_true) {
            let absolute = self.readers.resolve_module(directory, &uri)?;
            return load(self, &absolute);
        }
        let mut entries = Vec::new();
        for (_, uri) in self.readers.glob_modules(directory, &uri, self.deadline())? {
            let module = load(self, &uri)?;
            entries.push((self.heap.string(uri), module));
        }
        self.make_mapping(&entries)
    }
}
