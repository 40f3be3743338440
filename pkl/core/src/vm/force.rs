//! Forces (evaluates) lazy members ahead of their use: all members of an object, or everything nested in a value.
//! They are forced in the order of definition, which decides which error comes first.

use pkl_parser::Span;
use smallvec::SmallVec;

use super::iterate::MemberKey;
use super::{MemberRef, Vm};
use crate::error::{ErrorCode, Result};
use crate::heap::Cache;
use crate::value::{ObjectId, Value};

/// The treatment of a property that has no value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Undefined {
    /// They are errors.
    Fails,
    /// They stay without a value.
    Allowed,
}

impl Vm<'_> {
    /// The visible members of an object in the order in which they are evaluated when all of them are: its
    /// own as they are defined, then those of what it amends.
    pub(crate) fn members_to_force(&mut self, object: ObjectId) -> Vec<(MemberKey, MemberRef)> {
        let members = self.members_of(object);
        if self.has_several_unevaluated(&members) {
            self.in_definition_order(object, members)
        } else {
            members
        }
    }

    /// Whether at least two members are not evaluated yet, so that the order of evaluation is observable.
    pub(crate) fn has_several_unevaluated(&self, members: &[(MemberKey, MemberRef)]) -> bool {
        let waiting = |place: MemberRef| !matches!(self.slot_at(place).cache, Cache::Ready(_));
        members.iter().filter(|(_, place)| waiting(*place)).nth(1).is_some()
    }

    /// Evaluates the members in the order of their definition, if that differs from the given order. Otherwise it does
    /// nothing, and leaves the evaluation to the caller's own loop.
    pub(crate) fn force_in_order(
        &mut self,
        object: ObjectId,
        members: &[(MemberKey, MemberRef)],
    ) -> Result<()> {
        if !self.has_several_unevaluated(members) {
            return Ok(());
        }
        let Some(ordered) = self.reordered(object, members) else { return Ok(()) };
        for (_, place) in ordered {
            self.force(object, place)?;
        }
        Ok(())
    }

    /// Members of an object in the order of their definition: its own, then those of what it amends.
    pub(crate) fn in_definition_order(
        &self,
        object: ObjectId,
        members: Vec<(MemberKey, MemberRef)>,
    ) -> Vec<(MemberKey, MemberRef)> {
        self.reordered(object, &members).unwrap_or(members)
    }

    /// The members in the order of their definition, if they aren't in that order already.
    pub(crate) fn reordered(
        &self,
        object: ObjectId,
        members: &[(MemberKey, MemberRef)],
    ) -> Option<Vec<(MemberKey, MemberRef)>> {
        if self.definition_order(object, members).is_sorted() {
            return None;
        }
        let order: Vec<_> = self.definition_order(object, members).collect();
        let mut positions: Vec<usize> = (0..members.len()).collect();
        positions.sort_by_key(|&position| order[position]);
        Some(positions.into_iter().map(|position| members[position]).collect())
    }

    /// A sort key for each member: the distance to the object that defines it, the rank of its kind, and its offset in
    /// the source.
    fn definition_order(
        &self,
        object: ObjectId,
        members: &[(MemberKey, MemberRef)],
    ) -> impl Iterator<Item = (usize, u8, u32)> {
        let mut known: SmallVec<(ObjectId, usize), 4> = SmallVec::new();
        let mut last = 0;
        members.iter().map(move |(_, place)| {
            let slot = self.slot_at(*place);
            let distance = match known.iter().find(|(definer, _)| *definer == slot.definer) {
                Some((_, distance)) => *distance,
                None => {
                    let distance = self.distance(object, slot.definer);
                    known.push((slot.definer, distance));
                    distance
                }
            };
            // A member without source code takes the offset of the previous one, and so stays behind it.
            if slot.member.span != Span::default() {
                last = slot.member.span.start;
            }
            (distance, self.rank(slot.definer, *place), last)
        })
    }

    /// Orders the kinds of member in one body: properties, then entries and overridden elements, then new elements.
    /// In a body with generators all kinds rank alike.
    fn rank(&self, definer: ObjectId, place: MemberRef) -> u8 {
        let definer = self.heap.object(definer);
        if matches!(place, MemberRef::Property(_)) || definer.body.is_none_or(|body| body.generates) {
            return 0;
        }
        let inherited = definer.parent.and_then(|parent| self.heap.object(parent).items);
        let inherited = inherited.map_or(0, |items| self.heap.items(items).elements.len());
        match place {
            MemberRef::Property(_) => 0,
            MemberRef::Element(_, index) if index as usize >= inherited => 2,
            MemberRef::Entry(..) | MemberRef::Element(..) => 1,
        }
    }

    /// How many objects up the chain of amendments a definer is.
    fn distance(&self, object: ObjectId, definer: ObjectId) -> usize {
        let chain = std::iter::successors(Some(object), |object| self.heap.object(*object).parent);
        chain.take_while(|object| *object != definer).count()
    }

    /// Evaluates everything in a value.
    pub(crate) fn force_deep(&mut self, value: Value, undefined: Undefined) -> Result<()> {
        let inside = match value {
            Value::Object(object) => return self.force_object(object, undefined),
            Value::List(id) => self.heap.list(id).to_vec(),
            Value::Set(id) => self.heap.set(id).to_vec(),
            Value::Map(id) => [self.heap.map_keys(id), self.heap.map_values(id)].concat(),
            Value::Pair(id) => {
                let (first, second) = *self.heap.pair(id);
                vec![first, second]
            }
            _ => return Ok(()),
        };
        self.check_stack()?;
        inside.into_iter().try_for_each(|value| self.force_deep(value, undefined))
    }

    /// Evaluates all members of an object and everything in them, once.
    pub(crate) fn force_object(&mut self, object: ObjectId, undefined: Undefined) -> Result<()> {
        if self.heap.object(object).forced {
            return Ok(());
        }
        self.check_stack()?;
        // Mark the object first, so that a cyclic value ends the recursion. A failure removes the mark.
        self.heap.object_mut(object).forced = true;
        for (_, place) in self.members_to_force(object) {
            let forced = match self.force_again(object, place) {
                Ok(value) => self.force_deep(value, undefined),
                Err(error) if error.code == ErrorCode::UndefinedValue && undefined == Undefined::Allowed => {
                    Ok(())
                }
                Err(error) => Err(error),
            };
            if forced.is_err() {
                self.heap.object_mut(object).forced = false;
                return forced;
            }
        }
        Ok(())
    }

    /// Like [`Vm::force`], but evaluates a member again if its evaluation is already under way, instead of failing.
    /// The object's `forced` mark stops that from repeating.
    fn force_again(&mut self, object: ObjectId, place: MemberRef) -> Result<Value> {
        match self.slot_at(place).cache {
            Cache::Busy => {
                self.enter()?;
                let value = self.evaluate_slot(object, place);
                self.leave();
                if let Ok(value) = value {
                    self.keep(object, place, value);
                }
                value
            }
            _ => self.force(object, place),
        }
    }
}
