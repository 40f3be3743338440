//! Writes objects of plain classes, such as tags and configurations, whose keys are computed from hidden
//! properties.

use super::Observed;
use super::index::Class;
use super::objects::{Members, key_of, parse_scalar, value_of};
use super::tree::{Code, Member, MemberKind};
use super::values::{Unwritable, ValueContext, ValueWriter};
use formwork_core_model::same;
use std::collections::HashSet;

impl ValueWriter<'_, '_> {
    /// Writes the hidden properties that an object's keys are computed from, each once.
    pub(super) fn inputs(
        &mut self,
        members: &Members,
        class: Class<'_>,
        at: ValueContext,
    ) -> Result<Vec<Member>, Unwritable> {
        let shape = class.shape;
        let mut body = Vec::new();
        // A property that is sent itself is written from its own key.
        let mut written_names: HashSet<&str> = HashSet::new();
        if !shape.sources.is_empty() {
            written_names.extend(
                shape.members.iter().filter(|member| member.settable).map(|member| member.name.as_str()),
            );
        }
        for source in &shape.sources {
            // Only a key of the form prefix + one property + suffix can be inverted.
            let ([name], Some(prefix), Some(suffix), Some(takes)) =
                (&source.members[..], &source.prefix, &source.suffix, &source.takes)
            else {
                continue;
            };
            let member = shape.members.iter().find(|member| member.name == source.key);
            let Some(member) = member else { continue };
            if !written_names.insert(name) {
                continue;
            }
            let key = key_of(member, at.keys);
            let Some(value) = value_of(members, &key) else {
                if member.required {
                    return Err(Unwritable::new(format!("`{name}` must have a value, and none is known")));
                }
                // Without it the property would have its default, or be undefined, as one of type `Any` is.
                let is_needed = member.valued || !member.amendable && shape.module.is_some();
                if is_needed {
                    body.push(Member::property(name.as_str(), Code::Null));
                }
                continue;
            };
            let secret = at.secret || member.opaque || source.opaque;
            // The class produces this value when nothing is set.
            if !secret && value.as_plain().is_some_and(|plain| same(plain, &source.bare)) {
                continue;
            }
            let within = ValueContext {
                secret,
                write_only: at.write_only,
                transformed: at.transformed,
                depth: at.depth + 1,
                ..ValueContext::default()
            };
            let written = self.within(&key, |values| {
                let input = strip_affixes(value, prefix, suffix)
                    .ok_or_else(|| Unwritable::new("its class cannot produce this value"))?;
                values.write(&parse_scalar(&input, takes), takes, within)
            })?;
            body.push(Member {
                notes: written.notes,
                what: MemberKind::Property(name.as_str().into(), written.code),
            });
        }
        Ok(body)
    }
}

/// Removes from a value the prefix and suffix that its class adds.
fn strip_affixes(value: &Observed, prefix: &str, suffix: &str) -> Option<Observed> {
    if prefix.is_empty() && suffix.is_empty() {
        return Some(value.clone());
    }
    let text = value.as_plain()?.as_str()?;
    let inner = text.strip_prefix(prefix)?.strip_suffix(suffix)?;
    Some(Observed::Plain(inner.into()))
}
