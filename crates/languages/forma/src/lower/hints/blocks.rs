//! Explains a nested block that is written in the wrong shape: HCL does not show which blocks are lists.

use super::conversions::{SCALARS, alternatives, simple_name};
use super::{code_at, hinted, own_place, value_place};
use crate::lower::Walk;
use crate::lower::classes::ClassRole;
use pkl_core::{Detail, DetailedError, ErrorCode, MemberKind, SourcePlace};

/// The properties of every resource that a provider's type may have too, with an underscore at the end.
const RESERVED: [&str; 5] = ["alias", "group", "label", "stack", "target"];

/// The kinds of a list's elements.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Elements {
    Values,
    Blocks,
    Resources,
}

impl Elements {
    /// Classifies the elements of a type, given as source text; `None` unless it is or allows a `Listing`.
    fn parse(written: &str) -> Option<Self> {
        let arguments =
            alternatives(written).into_iter().find_map(|member| member.strip_prefix("Listing<"))?;
        let element = arguments.rsplit_once('>')?.0;
        let is_value = |member: &&str| member.starts_with('"') || SCALARS.contains(&simple_name(member));
        let members = alternatives(element);
        Some(if members.iter().any(|member| matches!(*member, "formae#Resource" | "formae.Resource")) {
            Self::Resources
        } else if members.iter().any(is_value) {
            Self::Values
        } else {
            Self::Blocks
        })
    }
}

impl Walk<'_, '_, '_> {
    /// Explains a member that the block around it cannot have.
    pub(super) fn misplaced_member(
        &mut self,
        error: &DetailedError,
        place: &SourcePlace,
    ) -> Option<DetailedError> {
        let detail = error.detail()?;
        if !matches!(detail, Detail::MisplacedMember { .. } | Detail::WrongKeyType { .. }) {
            return None;
        }
        let module = self.module_at(place)?;
        let offset = module.offset(place.line, place.column);
        let property =
            module.properties_around(offset).into_iter().find(|found| found.name.span.end <= offset)?;
        let block = module.name(property.name);
        // An error does not name the class that declares the block, so all classes with such a property are asked.
        let types = match property.ty {
            Some(written) => vec![module.ast[written].span.text(&module.text).to_owned()],
            None => self.session.declared_types(block),
        };
        let elements = types.iter().filter_map(|written| Elements::parse(written)).max();
        let code = code_at(place);
        // A list was given either a property (`name = …`) or an entry with a string key.
        let is_named = match detail {
            Detail::MisplacedMember { class, kind: MemberKind::Element } => {
                let is_single =
                    code.starts_with("new {") && !matches!(self.role_named(class), Some(ClassRole::Resource));
                let hint =
                    format!("`{block}` is one block, not a list: write `{block} {{ … }}`, without `new`");
                return (is_single && &**class != "Mapping").then(|| hinted(error, &hint));
            }
            Detail::MisplacedMember { class, kind: MemberKind::Property } if &**class == "Listing" => true,
            Detail::WrongKeyType { actual } if &**actual == "String" => false,
            _ => return None,
        };
        let hint = match elements? {
            Elements::Blocks => format!("`{block}` is a list of blocks: write `{block} {{ new {{ … }} }}`"),
            Elements::Values if is_named => format!("`{block}` is a list of values: remove `{code} =`"),
            Elements::Values | Elements::Resources => return None,
        };
        Some(hinted(error, &hint))
    }

    /// Explains a block for a property whose type is one of the collections that only a function makes.
    pub(super) fn amended_collection(
        &mut self,
        error: &DetailedError,
        place: &SourcePlace,
    ) -> Option<DetailedError> {
        if error.code != ErrorCode::InvalidClass {
            return None;
        }
        let name = code_at(place);
        let types = self.session.declared_types(&name);
        let mut classes = types.iter().flat_map(|written| alternatives(written)).map(simple_name);
        let class = classes.find(|class| matches!(*class, "List" | "Set" | "Map"))?;
        Some(hinted(error, &format!("a `{class}` is not written as a block: write `{name} = {class}(…)`")))
    }

    /// Whether the class of this name refers to a stack or a target.
    fn is_placement(&mut self, class: &str) -> bool {
        matches!(self.role_named(class), Some(ClassRole::StackReference | ClassRole::TargetReference))
    }

    /// Explains a value that is meant for a provider's property, but is given to Formwork's own of that name.
    pub(super) fn reserved_property(&mut self, error: &DetailedError) -> Option<DetailedError> {
        // In `target { arn = … }`, the error is at a property one level further in.
        let (place, level) = match error.detail()? {
            Detail::WrongType { actual, .. }
                if !matches!(self.role_named(actual), Some(ClassRole::Stack | ClassRole::Target)) =>
            {
                (value_place(error)?, 0)
            }
            Detail::UnknownMember { owner: Some(owner), .. } if self.is_placement(&owner.name) => {
                (own_place(error)?, 1)
            }
            Detail::MisplacedMember { class, kind: MemberKind::Element } if self.is_placement(class) => {
                (own_place(error)?, 0)
            }
            _ => return None,
        };
        let module = self.module_at(place)?;
        let around = module.properties_around(module.offset(place.line, place.column));
        let name = module.name(around.get(level)?.name);
        if !RESERVED.contains(&name) || self.session.declared_types(&format!("{name}_")).is_empty() {
            return None;
        }
        let hint = format!("`{name}` is Formwork's own: for the provider's property, write `{name}_`");
        Some(hinted(error, &hint))
    }
}
