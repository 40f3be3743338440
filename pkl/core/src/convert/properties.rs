//! `ConvertProperty` annotations: a property's name and value as a renderer gets them.

use pkl_parser::Symbol;
use rustc_hash::FxHashMap;
use std::rc::Rc;

use crate::error::Result;
use crate::value::{ClassId, Value};
use crate::vm::{Known, Vm};

/// The converting annotations of a class's properties, those of the topmost class first.
type OfClass = Rc<FxHashMap<Symbol, Vec<Value>>>;
/// Those of each class that was rendered, if it has any.
pub(crate) type Conversions = FxHashMap<ClassId, Option<OfClass>>;

impl Vm<'_> {
    /// The annotations that convert properties of a class.
    #[inline]
    pub(crate) fn conversions_of(&mut self, class: ClassId) -> Result<Option<OfClass>> {
        match self.conversions.get(&class) {
            Some(known) => Ok(known.clone()),
            None => self.gather_conversions(class),
        }
    }

    /// Evaluates the `ConvertProperty` annotations of a class and its superclasses, and caches them.
    #[cold]
    fn gather_conversions(&mut self, class: ClassId) -> Result<Option<OfClass>> {
        let mut found: FxHashMap<Symbol, Vec<Value>> = FxHashMap::default();
        // `display` lists the class's ancestors from the root down, and then the class itself.
        for declaring in self.class(class).display.clone() {
            let module = self.class(declaring).module;
            let members = self.class(declaring).members;
            let ir = self.module(module).ir;
            if ir.uri.starts_with("pkl:") {
                continue;
            }
            for (name, member) in members.named_properties() {
                let Some(node) = member.ast else { continue };
                for annotation in self.annotation_objects(module, &ir.scope, ir.ast[node].annotations)? {
                    let kind = self.class_of(annotation)?;
                    if self.is_kind(kind, Known::ConvertProperty)? {
                        found.entry(name).or_default().push(annotation);
                    }
                }
            }
        }
        let found = (!found.is_empty()).then(|| Rc::new(found));
        self.conversions.insert(class, found.clone());
        Ok(found)
    }

    /// A property's name and value after each of its annotations has had them in turn.
    pub(crate) fn convert_property(
        &mut self,
        renderer: Value,
        annotations: &[Value],
        name: Symbol,
        value: Value,
    ) -> Result<(Symbol, Value)> {
        let transformers = self.read_property(renderer, self.store.symbol("convertPropertyTransformers"))?;
        let transformers = self.entries(crate::native::args::object(transformers))?;
        let mut property = (Value::String(self.name_string(name)), value);
        for &annotation in annotations {
            let class = self.class_of(annotation)?;
            // The renderer may amend the annotation first, with the mixin for its most specific class.
            let transformer = self.class(class).display.iter().rev().find_map(|class| {
                transformers.iter().find(|(key, _)| matches!(key, Value::Class(key) if key == class))
            });
            let annotation =
                transformer.map_or(Ok(annotation), |(_, mixin)| self.apply(*mixin, &[annotation]))?;
            let render = self.read_property(annotation, self.store.symbol("render"))?;
            let pair = Value::Pair(self.heap.add_pair(property));
            let converted = self.apply(render, &[pair, renderer])?;
            property = self.expect_pair(converted)?;
            // The new name must be a string.
            let class = self.known(Known::String)?;
            self.check_class(property.0, class)?;
        }
        Ok((self.store.symbol(self.str(property.0)), property.1))
    }
}
