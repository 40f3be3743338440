//! Keeps the secrets of a `provider` block out of the code, without losing the settings around them.
//!
//! A provider that lacks a credential fails or reads its environment. One that lacks its address falls back on a default,
//! and may reach another server. So only a credential is left out.

use crate::bodies::{BodyLocation, Member};
use crate::fit::Slot;
use crate::literals::{Literals, strings};
use crate::remote_states::added_variable;
use crate::shape::{Field, Setter};
use crate::term::{Gap, Translated};
use crate::translator::Translator;
use crate::{Cause, provider_of};
use formwork_core_model::setting_names::{is_secret_in_code, is_secret_in_schemas, selects_server};
use formwork_hcl::hcl::edit::structure::Attribute;
use formwork_hcl::{Configuration, TopLevelBlock};
use std::ops::Range;

/// The name of the variable that replaces a secret which is written into a `provider` block.
pub(crate) fn setting_property(configuration: &Configuration, provider: &TopLevelBlock, key: &str) -> String {
    format!("provider_{}_{key}", provider_of(configuration, provider).replace(['.', '-'], "_"))
}

/// Whether a provider can do without a setting, and still connects to the same place. `text` is its code or value.
pub(crate) fn is_dispensable(key: &str, field: &Field, text: &str) -> bool {
    let is_url = text.contains("://") && !key.contains("credentials");
    let is_address = is_url || selects_server(key);
    !is_address && field.setter != Setter::Required && field.shape.fields().is_none()
}

/// The settings that stand beside the description of a credential, as `key_secret` does beside `key_name`. A provider may reject
/// one without the other. A key that occurs twice is left out, since it cannot name a variable.
pub(crate) fn described_settings(provider: &TopLevelBlock) -> Vec<&Attribute> {
    let own = &provider.block.body;
    let bodies: Vec<_> = own.blocks().map(|block| &block.body).chain([own]).collect();
    let mut found = Vec::new();
    for body in &bodies {
        let keys = body.attributes().map(|setting| setting.key.as_str());
        let descriptions = keys.filter(|key| is_secret_in_schemas(key) && !is_secret_in_code(key));
        for (stem, _) in descriptions.filter_map(|key| key.rsplit_once('_')) {
            found.extend(body.attributes().filter(|setting| setting.key.as_str().starts_with(stem)));
        }
    }
    found
        .retain(|setting| bodies.iter().filter(|body| body.has_attribute(setting.key.as_str())).count() == 1);
    found
}

impl Translator<'_> {
    /// Translates a setting of a provider, at any depth. A secret is left out, or else becomes a secret variable.
    pub(crate) fn provider_member(
        &mut self,
        member: &Member<'_>,
        field: &Field,
        at: &BodyLocation,
    ) -> Translated<Vec<String>> {
        let gap = match self.member(member, field, at) {
            Err(gap) if gap.is_secret => gap,
            other => return other.map(|(lines, _)| lines),
        };
        let (Some(provider), Some(expression)) = (self.current, member.expression()) else { return Err(gap) };
        let source = self.source;
        let value = Literals::new(source.configuration, source.variables).exact(expression);
        let text = value.as_ref().map_or_else(|| expression.to_string(), |value| strings(value).concat());
        let is_described = value.is_some()
            && described_settings(provider)
                .iter()
                .any(|setting| setting.has_key(member.key) && setting.value == *expression);
        let is_left_out = !is_described && is_dispensable(member.key, field, &text);
        tracing::debug!(
            target: "formwork::inference",
            setting = member.key,
            is_described,
            is_left_out,
            "an imported setting has a secret"
        );
        if is_left_out {
            return Ok(vec![self.leave_out_setting(member.span(), member.key)]);
        }
        // The import finds the values of such variables among the block's own arguments, and the described ones.
        if value.is_none() || !is_described && provider.attribute(member.key) != Some(expression) {
            return Err(gap);
        }
        let name = setting_property(source.configuration, provider, member.key);
        let term = self.property(&added_variable(name, String::new()), value.as_ref(), true);
        let fitted = self.fit(&term, &field.shape, Slot { is_secret: true, secrets: at.secrets })?;
        Ok(vec![fitted.member(&self.names.property(&field.name))])
    }

    /// Warns that a credential of the current provider is left out, and returns a comment that says so.
    pub(crate) fn leave_out_setting(&mut self, span: Option<Range<usize>>, key: &str) -> String {
        let name = self.current.map_or_default(|block| provider_of(self.source.configuration, block));
        let why = "it has a secret. Set the provider's environment variable, or use a sensitive variable";
        self.leave_out(span, &format!("`{key}` of the provider `{name}`"), &Gap::because(Cause::Secret, why))
    }
}
