//! Finds the variables that can change the value of an expression, through locals, resources, data sources and modules.

use crate::Module;
use crate::declarations::address_of;
use crate::mentions::{Access, Mentions};
use formwork_hcl::hcl::edit::structure::Structure;
use formwork_hcl::hcl::edit::visit::Visit as _;
use formwork_hcl::{Configuration, TopLevelBlock};
use std::collections::{BTreeMap, BTreeSet};

/// The parts of a block that give no value to its object.
const META_ARGUMENTS: [&str; 8] =
    ["connection", "count", "depends_on", "for_each", "lifecycle", "provider", "providers", "provisioner"];

/// The code in which expressions are followed.
pub(crate) struct InputSearch<'s> {
    pub(crate) configuration: &'s Configuration,
    /// The called modules. Any output of another module may depend on all of its inputs.
    pub(crate) modules: &'s BTreeMap<String, Module>,
    /// Whether the value changes when a block that it uses gains or loses an instance.
    pub(crate) follows_loops: bool,
}

impl InputSearch<'_> {
    /// The addresses behind some mentions, such as `var.zones` and `terraform.workspace`.
    pub(crate) fn behind(&self, mut open: Mentions) -> BTreeSet<String> {
        let blocks: BTreeMap<String, &TopLevelBlock> =
            self.configuration.blocks.iter().filter_map(|block| Some((address_of(block)?, block))).collect();
        let mut seen = BTreeSet::new();
        while let Some(access) = open.1.pop() {
            if !seen.insert(access.clone()) {
                continue;
            }
            if let Some(declared) = blocks.get(&access.address) {
                open.1.extend(self.behind_block(declared, access.member.as_deref()));
            } else if let Some(name) = access.address.strip_prefix("local.")
                && let Some(value) =
                    self.configuration.of_kind("locals").find_map(|block| block.attribute(name))
            {
                open.visit_expr(value);
            }
        }
        seen.into_iter().map(|access| access.address).collect()
    }

    /// The accesses in those parts of a block that can change its attribute or output `member`.
    fn behind_block(&self, declared: &TopLevelBlock, member: Option<&str>) -> Vec<Access> {
        let deciding = member.and_then(|member| self.deciding_arguments(declared, member));
        // A provider derives nothing from a resource's tags but other tags.
        let skips_tags =
            declared.kind() == "resource" && member.is_some_and(|name| !name.starts_with("tags"));
        let mut mentions = Mentions::default();
        for part in &declared.block.body {
            let key = match part {
                Structure::Attribute(attribute) => attribute.key.as_str(),
                Structure::Block(block) => block.ident.as_str(),
            };
            let is_skipped = META_ARGUMENTS.contains(&key) || skips_tags && key == "tags";
            if !is_skipped && deciding.as_ref().is_none_or(|keys| keys.contains(key)) {
                mentions.visit_structure(part);
            }
        }
        if (self.follows_loops || mentions.has("each.value"))
            && let Some(over) = declared.attribute("count").or_else(|| declared.attribute("for_each"))
        {
            mentions.visit_expr(over);
        }
        mentions.1
    }

    /// The arguments of a block that decide `member`; `None` if any may.
    fn deciding_arguments(&self, declared: &TopLevelBlock, member: &str) -> Option<BTreeSet<String>> {
        if declared.kind() != "module" {
            return declared.attribute(member).map(|_| [member.to_owned()].into());
        }
        let configuration = self.modules.get(declared.label(0)?)?.configuration.as_ref()?;
        if configuration.blocks.iter().any(TopLevelBlock::is_json) {
            return None;
        }
        let output = configuration.of_kind("output").find(|block| block.label(0) == Some(member))?;
        let inner = InputSearch { configuration, modules: &BTreeMap::new(), follows_loops: true };
        let behind = inner.behind(Mentions::from_expression(output.attribute("value")?));
        Some(behind.iter().filter_map(|address| address.strip_prefix("var.")).map(str::to_owned).collect())
    }
}
