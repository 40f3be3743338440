//! Reflection on the Pkl classes in a forma, cached for each class. A class's plan lists the fields that are sent to
//! the provider; `@formae` computes it.

use super::Stop;
use super::read::{exported, flag_at, text_at, view_at};
use crate::TypeSchema;
use formwork_core_model::{PathPattern, TypeName};
use pkl_core::{ClassHandle, DetailedSession, Handle, View};
use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

/// The role that instances of a class have in a forma.
#[derive(Clone)]
pub(super) enum ClassRole {
    /// A resource.
    Resource,
    /// A source of resources.
    Source,
    /// A nested object.
    SubResource(Rc<ClassPlan>),
    /// A reference to a property.
    Reference,
    /// A reference to a stack.
    StackReference,
    /// A reference to a target.
    TargetReference,
    /// A string with references.
    Embedded,
    /// A `formae.Value`: a string that may be secret or set only once.
    Value,
    /// A stack.
    Stack,
    /// A target.
    Target,
    /// A policy.
    Policy,
    /// Data.
    Data,
}

/// The fields that are sent for instances of a class.
pub(super) struct ClassPlan {
    /// The properties that are sent, in order.
    pub(super) fields: Vec<Field>,
    /// The plan's Pkl object.
    pub(super) value: Handle,
    /// The names of options that the class declares for a purpose of its own.
    taken_options: Vec<String>,
    /// The paths of `ignoreChanges` that were translated already.
    pub(super) ignored_paths: RefCell<HashMap<Arc<str>, PathPattern>>,
}

impl ClassPlan {
    /// Whether the property of this name is Formwork's option.
    pub(super) fn has_option(&self, name: &str) -> bool {
        self.taken_options.iter().all(|taken| taken != name)
    }
}

/// A property that is sent.
pub(super) struct Field {
    /// Its name in Pkl.
    pub(super) name: Arc<str>,
    /// The key that the provider knows.
    pub(super) key: Arc<str>,
    /// Whether its values are secrets.
    pub(super) opaque: bool,
    /// Whether there must be a value.
    pub(super) required: bool,
    /// Whether it is a `dependsOn` whose resources are sent as references.
    pub(super) takes_resources: bool,
    /// The transformation that is applied before its value is sent.
    pub(super) shaping: Option<Shaping>,
    /// Its `formae.FieldHint`.
    pub(super) hint: Handle,
}

/// The Pkl functions that convert a property's value to its sent form.
#[derive(Clone, Copy)]
pub(super) struct Shaping {
    /// Computes the value that is sent.
    pub(super) transformation: Handle,
    /// Decides whether the value is sent.
    pub(super) condition: Handle,
}

/// The classes of one forma.
pub(super) struct Classes {
    /// The classes that `@formae` itself defines, each with its role.
    known: Vec<(ClassHandle, ClassRole)>,
    sub_resource: ClassHandle,
    catalog: Option<Handle>,
    contents: Handle,
    meanings: HashMap<ClassHandle, ClassRole>,
    plans: HashMap<ClassHandle, Rc<ClassPlan>>,
    schemas: HashMap<ClassHandle, Arc<TypeSchema>>,
}

/// The members of `$contents.classes` with their roles. The first match wins, so a subclass must precede its superclass.
const ROLES: [(&str, ClassRole); 10] = [
    ("resource", ClassRole::Resource),
    ("stackResolvable", ClassRole::StackReference),
    ("targetResolvable", ClassRole::TargetReference),
    ("embedded", ClassRole::Embedded),
    ("resolvable", ClassRole::Reference),
    ("value", ClassRole::Value),
    ("stack", ClassRole::Stack),
    ("target", ClassRole::Target),
    ("policy", ClassRole::Policy),
    ("source", ClassRole::Source),
];

impl Classes {
    /// `contents` is the `$contents` property of `forma.pkl`.
    pub(super) fn new(session: &mut DetailedSession<'_, '_>, contents: Handle) -> Result<Self, Stop> {
        let classes = session.property(contents, "classes")?;
        // A project's older copy of the `formae` package has no sources.
        let has_sources = session.has_property(classes, "source");
        let mut class = |name: &str| match view_at(session, classes, name)? {
            View::Class(class) => Ok(class),
            _ => Err(Stop::unexpected("classes")),
        };
        let mut known = Vec::new();
        for (name, role) in ROLES.into_iter().filter(|(name, _)| has_sources || *name != "source") {
            known.push((class(name)?, role));
        }
        Ok(Self {
            known,
            sub_resource: class("subResource")?,
            catalog: None,
            contents,
            meanings: HashMap::new(),
            plans: HashMap::new(),
            schemas: HashMap::new(),
        })
    }

    /// Builds one catalog for all of a forma's resource classes, since they share nested classes.
    pub(super) fn prepare(
        &mut self,
        session: &mut DetailedSession<'_, '_>,
        classes: &[ClassHandle],
    ) -> Result<(), Stop> {
        let values: Vec<Handle> = classes.iter().map(|class| session.class_value(*class)).collect();
        let list = session.list(&values);
        self.catalog = Some(session.call_method(self.contents, "catalogOf", &[list])?);
        Ok(())
    }

    /// Returns the role of a class's instances.
    pub(super) fn meaning(
        &mut self,
        session: &mut DetailedSession<'_, '_>,
        class: ClassHandle,
    ) -> Result<ClassRole, Stop> {
        if let Some(meaning) = self.meanings.get(&class) {
            return Ok(meaning.clone());
        }
        let meaning = match self.role(session, class) {
            Some(meaning) => meaning,
            None if session.is_subclass(class, self.sub_resource) => {
                ClassRole::SubResource(self.plan(session, class)?)
            }
            None => ClassRole::Data,
        };
        self.meanings.insert(class, meaning.clone());
        Ok(meaning)
    }

    /// Like [`Self::meaning`], without evaluating anything: nested objects and data have no role.
    pub(super) fn role(
        &self,
        session: &mut DetailedSession<'_, '_>,
        class: ClassHandle,
    ) -> Option<ClassRole> {
        self.known.iter().find(|(of, _)| session.is_subclass(class, *of)).map(|(_, role)| role.clone())
    }

    /// Returns the fields that are sent for a class's instances.
    pub(super) fn plan(
        &mut self,
        session: &mut DetailedSession<'_, '_>,
        class: ClassHandle,
    ) -> Result<Rc<ClassPlan>, Stop> {
        if let Some(plan) = self.plans.get(&class) {
            return Ok(Rc::clone(plan));
        }
        if self.catalog.is_none() {
            self.prepare(session, &[])?;
        }
        let catalog = self.catalog.ok_or_else(|| Stop::unexpected("catalogOf"))?;
        let of = session.class_value(class);
        let value = session.call_method(catalog, "plan", &[of])?;
        let taken_options = match session.find_property(value, "takenOptions")? {
            Some(names) => exported(session, names, "takenOptions")?,
            // A project's older copy of the `formae` package has no such options.
            None => ["dependsOn", "ignoreChanges", "formwork"].map(str::to_owned).into(),
        };
        let fields = fields(session, value)?;
        let plan = Rc::new(ClassPlan { fields, value, taken_options, ignored_paths: RefCell::default() });
        self.plans.insert(class, Rc::clone(&plan));
        Ok(plan)
    }

    /// Returns the schema of a resource class.
    pub(super) fn schema(
        &mut self,
        session: &mut DetailedSession<'_, '_>,
        class: ClassHandle,
    ) -> Result<Arc<TypeSchema>, Stop> {
        if let Some(schema) = self.schemas.get(&class) {
            return Ok(Arc::clone(schema));
        }
        let plan = self.plan(session, class)?;
        let type_name = text_at(session, plan.value, "typeName")?;
        let schema = session.property(plan.value, "schema")?;
        let member_hints = session.property(schema, "memberHints")?;
        let not_secret = session.property(schema, "notSecret")?;
        let names = plan.fields.iter().map(|field| (Arc::clone(&field.key), Arc::clone(&field.name)));
        let schema = Arc::new(TypeSchema {
            type_name: TypeName::from(crate::platform::type_name(&type_name)),
            schema: exported(session, schema, "Schema")?,
            member_hints: exported(session, member_hints, "memberHints")?,
            not_secret: exported(session, not_secret, "notSecret")?,
            names: names.collect(),
        });
        self.schemas.insert(class, Arc::clone(&schema));
        Ok(schema)
    }
}

/// Reads the fields of a plan's Pkl object.
fn fields(session: &mut DetailedSession<'_, '_>, plan: Handle) -> Result<Vec<Field>, Stop> {
    let View::Items(fields) = view_at(session, plan, "fields")? else {
        return Err(Stop::unexpected("fields"));
    };
    fields.into_iter().map(|field| self::field(session, field)).collect()
}

/// Reads one field of a plan, with its hint.
fn field(session: &mut DetailedSession<'_, '_>, field: Handle) -> Result<Field, Stop> {
    let hint = session.property(field, "hint")?;
    let transformation = session.property(hint, "outputTransformation")?;
    let shaping = match session.view(transformation)? {
        View::Null => None,
        _ => Some(Shaping { transformation, condition: session.property(hint, "outputCondition")? }),
    };
    let takes_resources = session.find_property(field, "takesResources")?.is_some()
        && flag_at(session, field, "takesResources")?;
    Ok(Field {
        name: text_at(session, field, "name")?,
        key: text_at(session, field, "key")?,
        opaque: flag_at(session, hint, "opaque")?,
        required: flag_at(session, hint, "required")?,
        takes_resources: shaping.is_none() && takes_resources,
        shaping,
        hint,
    })
}
