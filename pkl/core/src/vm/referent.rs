//! Types as data, apart from the code that they are written in: what a reference refers to, and what an option of a
//! command is parsed as.

use std::sync::Arc;

use super::{Frame, Known, Resolved, Vm};
use crate::error::{ErrorCode, Raised, Result};
use crate::ir::{Code, Ty, TyIx};
use crate::value::{ClassId, Value};
use pkl_parser::Symbol;

/// A type without its constraints.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Referent {
    Unknown,
    Nothing,
    Literal(Arc<str>),
    /// With as many arguments as it has parameters.
    Class(ClassId, Vec<Self>),
    /// One of [`SIZED`], by its position.
    Sized(usize),
    /// An alias's name, and the type that it stands for.
    Alias(Arc<str>, Box<Self>),
    /// The parameters, then the result.
    Function(Vec<Self>),
    Union(Vec<Self>),
}

/// The aliases of `Int` that stay what they are, with the bits of their positive values and whether they have others.
const SIZED: [(&str, u8, bool); 7] = [
    ("Int8", 7, true),
    ("Int16", 15, true),
    ("Int32", 31, true),
    ("UInt8", 8, false),
    ("UInt16", 16, false),
    ("UInt32", 32, false),
    ("UInt", 63, false),
];

impl Referent {
    /// The members of a union, or the type itself.
    pub(crate) fn members(&self) -> &[Self] {
        match self {
            Self::Union(members) => members,
            other => std::slice::from_ref(other),
        }
    }
}

impl<'ir> Vm<'ir> {
    /// Converts a type in code to a `Referent`, keeping its aliases. Sets `constrained` if it drops a constraint.
    pub(super) fn referent(
        &mut self,
        code: &'ir Code,
        ty: TyIx,
        frame: &Frame<'ir>,
        constrained: &mut bool,
    ) -> Result<Referent> {
        self.check_stack()?;
        self.tick()?;
        Ok(match &code.types[ty as usize] {
            Ty::Unknown | Ty::Variable(_) => Referent::Unknown,
            Ty::Nothing => Referent::Nothing,
            Ty::StringLiteral(text) => Referent::Literal(Arc::clone(text)),
            Ty::Module(level) => Referent::Class(self.module_class(frame, *level)?, Vec::new()),
            Ty::Constrained { base, .. } => {
                *constrained = true;
                self.referent(code, *base, frame, constrained)?
            }
            Ty::Nullable(inner) => {
                let null = Referent::Class(self.known(Known::Null)?, Vec::new());
                Referent::Union(vec![self.referent(code, *inner, frame, constrained)?, null])
            }
            Ty::Union { members, .. } => {
                Referent::Union(self.referents(code, members, frame, constrained)?)
            }
            Ty::Function { params, result } => Referent::Function(self.referents(
                code,
                &[params, &[*result][..]].concat(),
                frame,
                constrained,
            )?),
            Ty::AliasParameter(position) => {
                let of_argument =
                    |vm: &mut Self, code, ty, frame: &_| vm.referent(code, ty, frame, constrained);
                self.with_argument(frame, *position, of_argument)?.unwrap_or(Referent::Unknown)
            }
            Ty::Named { args, .. } => match self.resolve_type(code, ty)? {
                Some(Resolved::Class(class)) if args.is_empty() => self.bare_referent(class),
                Some(Resolved::Class(class)) if self.is_reference_class(class) => {
                    Referent::Class(class, self.reference_arguments(code, args, frame)?)
                }
                Some(Resolved::Class(class)) => {
                    Referent::Class(class, self.referents(code, args, frame, constrained)?)
                }
                Some(Resolved::Alias(alias)) => {
                    let name = Arc::clone(&self.heap.alias(alias).display_name);
                    if let Some(position) = SIZED.iter().position(|(sized, ..)| **sized == *name) {
                        return Ok(Referent::Sized(position));
                    }
                    let (target, inner) = self.enter_alias(alias, code, args, frame)?;
                    let ty = target.ty.expect("the code of a type has a type");
                    let behind = self.referent(target, ty, &inner, constrained);
                    self.stack.truncate(inner.base);
                    Referent::Alias(name, Box::new(behind?))
                }
                None => Referent::Unknown,
            },
        })
    }

    fn referents(
        &mut self,
        code: &'ir Code,
        types: &[TyIx],
        frame: &Frame<'ir>,
        constrained: &mut bool,
    ) -> Result<Vec<Referent>> {
        types.iter().map(|&ty| self.referent(code, ty, frame, constrained)).collect()
    }

    /// Converts the arguments of `Reference<…>`. The last must have no constraints, as there is no value to test.
    pub(super) fn reference_arguments(
        &mut self,
        code: &'ir Code,
        args: &[TyIx],
        frame: &Frame<'ir>,
    ) -> Result<Vec<Referent>> {
        let mut all = Vec::new();
        let mut constrained = false;
        for &ty in args {
            constrained = false;
            all.push(self.referent(code, ty, frame, &mut constrained)?);
        }
        if let (true, Some(&ty)) = (constrained, args.last()) {
            let message = "`Reference` referent type argument may not include type constraints.";
            return Err(Raised::new(ErrorCode::InvalidDeclaration, message)
                .locate(code.module, code.type_spans[ty as usize]));
        }
        Ok(all)
    }

    /// A class as a type, with `unknown` for each of its type parameters.
    pub(super) fn bare_referent(&self, class: ClassId) -> Referent {
        Referent::Class(class, vec![Referent::Unknown; self.class(class).ir.type_parameters.len()])
    }

    /// Converts a type that is written directly in `class`, or in its module if that is `None`.
    pub(super) fn declared_referent(
        &mut self,
        code: &'ir Code,
        ty: TyIx,
        class: Option<ClassId>,
    ) -> Result<Referent> {
        let object = self.module_object(self.module_of(code.module))?;
        let owner = class.map_or(object, |class| self.class_definer(class));
        let base = self.push_frame(code.frame_size);
        let frame = Frame::new(Value::Object(object), owner, None, base);
        let referent = self.referent(code, ty, &frame, &mut false);
        self.stack.truncate(base);
        referent
    }

    /// The normal type of a class's property; unknown if none is declared.
    pub(crate) fn property_referent(&mut self, class: ClassId, name: Symbol) -> Result<Referent> {
        let typed = self.heap.properties_of(class).get(&name).and_then(|property| property.typed);
        let Some((member, declaring)) = typed else { return Ok(Referent::Unknown) };
        let Some(code) = self.store.member_type(member) else { return Ok(Referent::Unknown) };
        let written =
            self.declared_referent(code, code.ty.expect("the code of a type has a type"), Some(declaring))?;
        Ok(self.normal(&written))
    }

    /// Normalises a type: expands aliases, and flattens, sorts and deduplicates unions.
    pub(super) fn normal(&self, referent: &Referent) -> Referent {
        let each = |all: &[Referent]| all.iter().map(|one| self.normal(one)).collect::<Vec<_>>();
        match referent {
            Referent::Alias(_, behind) => self.normal(behind),
            Referent::Class(class, args) => Referent::Class(*class, each(args)),
            Referent::Function(parts) => Referent::Function(each(parts)),
            Referent::Union(members) => {
                let mut flat: Vec<Referent> =
                    each(members).iter().flat_map(Referent::members).cloned().collect();
                flat.sort_by_cached_key(|member| self.referent_text(member));
                flat.dedup();
                // `unknown`, and failing that `Any`, absorbs the other members.
                let any = flat.iter().find(|member| self.is_class(member, Known::Any));
                match (&flat[..], any) {
                    _ if flat.contains(&Referent::Unknown) => Referent::Unknown,
                    ([only], _) | (_, Some(only)) => only.clone(),
                    _ => Referent::Union(flat),
                }
            }
            other => other.clone(),
        }
    }

    /// Whether a type is a class of the base module.
    pub(crate) fn is_class(&self, referent: &Referent, known: Known) -> bool {
        matches!(referent, Referent::Class(class, _) if self.is_known(*class, known))
    }

    /// Whether `below` is a subtype of `above`. Both must be normalised; `unknown` is compatible in either direction.
    pub(super) fn is_subtype(&self, below: &Referent, above: &Referent) -> bool {
        use Referent as R;
        let is = |known| self.is_class(above, known);
        match (below, above) {
            (R::Unknown | R::Nothing, _) | (_, R::Unknown) => true,
            _ if is(Known::Any) || below == above => true,
            (R::Union(members), _) => members.iter().all(|member| self.is_subtype(member, above)),
            (_, R::Union(members)) => members.iter().any(|member| self.is_subtype(below, member)),
            (R::Literal(_), _) => is(Known::String),
            (R::Sized(below), R::Sized(above)) => {
                let (_, bits, signed) = SIZED[*below];
                let (_, most, takes_signed) = SIZED[*above];
                bits <= most && (takes_signed || !signed)
            }
            (R::Sized(_), _) => is(Known::Int) || is(Known::Number),
            (R::Class(class, args), R::Class(other, others)) => {
                self.is_subclass(*class, *other)
                    && args.iter().zip(others).all(|(arg, other)| self.is_subtype(arg, other))
            }
            _ => false,
        }
    }

    /// A type as messages show it.
    pub(crate) fn referent_text(&self, referent: &Referent) -> String {
        let joined = |all: &[Referent], separator| {
            all.iter().map(|one| self.referent_text(one)).collect::<Vec<_>>().join(separator)
        };
        match referent {
            Referent::Unknown => "unknown".to_owned(),
            Referent::Nothing => "nothing".to_owned(),
            Referent::Literal(text) => pkl_data::literal::plain(text),
            Referent::Class(class, args) if args.is_empty() => self.class_name(*class).to_string(),
            Referent::Class(class, args) => format!("{}<{}>", self.class_name(*class), joined(args, ", ")),
            Referent::Sized(position) => SIZED[*position].0.to_owned(),
            Referent::Alias(name, _) => name.to_string(),
            Referent::Function(parts) => {
                let (params, result) = parts.split_at(parts.len() - 1);
                format!("({}) -> {}", joined(params, ", "), joined(result, ""))
            }
            Referent::Union(members) => joined(members, " | "),
        }
    }
}
