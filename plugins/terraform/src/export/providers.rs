//! Exports targets as `provider` blocks, and gives each provider its address in the configuration and in the state.

use super::bodies::Object;
use super::installed::{Catalog, text_at};
use super::syntax::{Body, Expression, Names, quoted};
use super::values::EnclosingBlock;
use super::writer::Writer;
use crate::module::providers::HOSTS;
use crate::naming::WORKING_DIRECTORY_KEY;
use crate::schema::Block;
use formwork_core_model::setting_names::is_secret_in_code;
use formwork_forma_model::export::{Declaration, DeclaredLeaf, StackSnapshot};
use formwork_model::{Json, Path, Tree, canonical};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

/// The host of a public provider in the state. OpenTofu reads it as its own, and Terraform would not read OpenTofu's.
const STATE_HOST: &str = HOSTS[1];

/// One use of a provider with a configuration. Uses that differ only in their directories share a `provider` block.
struct Configuration {
    /// The provider's position in the catalog.
    provider: usize,
    alias: Option<String>,
    declared: Declaration,
    /// Equal for equal settings.
    fingerprint: String,
    /// The directory at which relative paths start.
    directory: Option<String>,
}

/// A provider's names in the root module.
struct Requirement {
    name: String,
    /// Its `source`. It has a public host only if a module insists on one.
    source: String,
}

/// The provider configurations of an export. Each is identified by its position.
#[derive(Default)]
pub(super) struct Configurations {
    all: Vec<Configuration>,
    /// For each target, its configurations, each with the alias that a module knows it by.
    by_target: BTreeMap<String, Vec<(Option<String>, usize)>>,
    requirements: BTreeMap<usize, Requirement>,
    names: Names,
}

impl Configurations {
    /// The configurations of a stack's targets. Of each provider, the one with the most resources has no alias.
    pub(super) fn from_stack(stack: &StackSnapshot, catalog: &Catalog) -> Self {
        let mut this = Self::default();
        let mut targets: Vec<_> = stack.targets.iter().collect();
        targets.sort_by_cached_key(|target| {
            let objects = stack.resources.iter().filter_map(|resource| resource.current.as_ref());
            let count = objects.filter(|object| object.target == target.label).count();
            (
                catalog.position_of_namespace(&target.namespace).is_none(),
                std::cmp::Reverse(count),
                target.label.clone(),
            )
        });
        for target in targets {
            let mut entries = Vec::new();
            let label = without_prefix(&target.label, &stack.label);
            if let Some(provider) = catalog.position_of_namespace(&target.namespace) {
                entries.push((None, this.add(catalog, provider, label, target.config.clone())));
            }
            // The target of a module call may combine several providers.
            let several = target.config.at(&Path::of(["Targets"])).and_then(|entries| entries.members());
            for (name, entry) in several.unwrap_or_default() {
                let namespace = text_at(&entry, "Namespace").unwrap_or_default();
                let Some(provider) = catalog.position_of_namespace(&namespace) else { continue };
                let alias = name.split_once('.').map(|(_, alias)| alias.to_owned());
                let config = entry.at(&Path::of(["Config"])).unwrap_or_default();
                let found = this.add(catalog, provider, alias.as_deref().unwrap_or(label), config);
                entries.push((alias, found));
            }
            this.by_target.insert(target.label.clone(), entries);
        }
        this
    }

    /// Adds a configuration, and returns its position. It shares the alias of one with equal settings. Otherwise the
    /// provider's first has no alias, and each later one gets an alias made from `label`.
    fn add(&mut self, catalog: &Catalog, provider: usize, label: &str, declared: Declaration) -> usize {
        self.require(catalog, provider);
        let fingerprint = fingerprint(&catalog.providers[provider].block, &declared);
        let same =
            self.all.iter().find(|known| known.provider == provider && known.fingerprint == fingerprint);
        let alias = match same {
            Some(same) => same.alias.clone(),
            None if self.all.iter().all(|known| known.provider != provider) => None,
            None => {
                let alias = without_prefix(label, &self.requirements[&provider].name);
                Some(self.names.claim(&catalog.providers[provider].source, alias))
            }
        };
        let directory = text_at(&declared, WORKING_DIRECTORY_KEY);
        self.all.push(Configuration { provider, alias, declared, fingerprint, directory });
        self.all.len() - 1
    }

    /// Gives a provider its local name and `source` in `required_providers`, unless it has them.
    fn require(&mut self, catalog: &Catalog, provider: usize) {
        let source = &catalog.providers[provider].source;
        let names = &mut self.names;
        self.requirements.entry(provider).or_insert_with(|| {
            let mut written = catalog.modules.values().flat_map(|module| &module.manifest.providers);
            let with_host = written
                .find(|required| HOSTS.iter().any(|host| required.source == format!("{host}/{source}")));
            Requirement {
                name: names.claim("", source.rsplit('/').next().unwrap_or_default()),
                source: with_host.map_or_else(|| source.clone(), |required| required.source.clone()),
            }
        });
    }

    /// The positions of a target's configurations, each with the alias that a module knows it by.
    pub(super) fn of_target(&self, label: &str) -> &[(Option<String>, usize)] {
        self.by_target.get(label).map_or(&[], Vec::as_slice)
    }

    /// The configuration that a call's target gives to a provider of its module. A provider without settings needs none.
    pub(super) fn for_module(
        &mut self,
        catalog: &Catalog,
        target: &str,
        provider: usize,
        alias: Option<&str>,
    ) -> usize {
        let mut entries = self.of_target(target).iter();
        let given =
            entries.find(|(own, found)| own.as_deref() == alias && self.all[*found].provider == provider);
        match given.map(|(_, found)| *found) {
            Some(found) => found,
            None => self.add(catalog, provider, "plain", Declaration::default()),
        }
    }

    pub(super) fn directory(&self, configuration: usize) -> Option<&str> {
        self.all[configuration].directory.as_deref()
    }

    pub(super) fn has_alias(&self, configuration: usize) -> bool {
        self.all[configuration].alias.is_some()
    }

    /// `aws` or `aws.west`.
    pub(super) fn address(&self, configuration: usize) -> String {
        let Configuration { provider, alias, .. } = &self.all[configuration];
        let name = &self.requirements[provider].name;
        alias.as_ref().map_or_else(|| name.clone(), |alias| format!("{name}.{alias}"))
    }

    /// A resource's `provider` argument, unless its type implies it.
    pub(super) fn argument(&self, configuration: usize, provider_type: &str) -> Option<(String, Expression)> {
        let address = self.address(configuration);
        (provider_type.split('_').next() != Some(address.as_str()))
            .then(|| ("provider".to_owned(), Expression::Code(address)))
    }

    /// A configuration as a state names it.
    pub(super) fn in_state(&self, configuration: usize) -> String {
        let Configuration { provider, alias, .. } = &self.all[configuration];
        let source = &self.requirements[provider].source;
        let host = if source.split('/').count() == 3 { String::new() } else { format!("{STATE_HOST}/") };
        let alias = alias.as_ref().map_or_default(|alias| format!(".{alias}"));
        format!("provider[\"{host}{source}\"]{alias}")
    }

    /// The text of `versions.tf`.
    pub(super) fn requirements(&self, catalog: &Catalog) -> String {
        let mut required = Body::default();
        for (provider, Requirement { name, source }) in &self.requirements {
            let version = &catalog.providers[*provider].version;
            required.set(name, Expression::literal(&json!({ "source": source, "version": version })));
        }
        Body { blocks: vec![("required_providers".to_owned(), required)], ..Body::default() }
            .block("terraform", "")
    }
}

impl Writer<'_> {
    /// The `provider` blocks. A setting may refer to a resource, so they are written last.
    pub(super) fn provider_blocks(&mut self) -> Vec<String> {
        let catalog = self.catalog;
        let mut blocks = Vec::new();
        let mut done = BTreeSet::new();
        for configuration in 0..self.configurations.all.len() {
            let address = self.configurations.address(configuration);
            if !done.insert(address.clone()) {
                continue;
            }
            let Configuration { provider, alias, declared, .. } = &self.configurations.all[configuration];
            let header = format!("provider {}", quoted(&self.configurations.requirements[provider].name));
            let block = with_credentials_marked(&catalog.providers[*provider].block);
            let alias = alias.as_deref().map(|alias| ("alias".to_owned(), Expression::text(alias)));
            let declared = declared.clone();
            let mut owner = EnclosingBlock::new(&format!("provider {address}"), &address, &[]);
            let mut body =
                self.body(&mut owner, &Object::root(&block, &declared, &Json::Null), &mut BTreeSet::new());
            body.leading.extend(alias);
            self.copy_named_files(&owner, configuration, true);
            if !body.is_empty() {
                blocks.push(body.block(&header, ""));
            }
        }
        blocks
    }
}

/// `west` for `aws-west` and the prefix `aws`.
fn without_prefix<'l>(label: &'l str, prefix: &str) -> &'l str {
    let rest = label.strip_prefix(prefix).and_then(|rest| rest.strip_prefix('-'));
    rest.filter(|rest| rest.starts_with(char::is_alphabetic)).unwrap_or(label)
}

/// A copy of a provider's schema in which the strings that are named like credentials are sensitive. Providers leave
/// many credentials unmarked, and a forma in JSON need not mark them either.
fn with_credentials_marked(block: &Block) -> Block {
    let mut block = block.clone();
    for (name, attribute) in &mut block.attributes {
        let is_text = attribute.value_type() == crate::schema::Type::String;
        if is_text && !attribute.sensitive && is_secret_in_code(name) {
            tracing::debug!(
                target: "formwork::inference",
                setting = ?name,
                "a provider's setting is named like a credential"
            );
            attribute.sensitive = true;
        }
    }
    for nested in block.blocks.values_mut() {
        nested.block = with_credentials_marked(&nested.block);
    }
    block
}

/// The provider's own settings as text, with a digest for each secret.
fn fingerprint(block: &Block, declared: &Declaration) -> String {
    let Ok(plain) = declared.try_map::<Infallible, Infallible>(&mut |_, leaf| {
        Ok(Some(Tree::Plain(match leaf {
            DeclaredLeaf::Secret { digest, .. } => json!({ "digest": digest }),
            DeclaredLeaf::Computed(computation) => {
                let operands: Vec<_> =
                    computation.operands.iter().map(|operand| (&operand.name, &operand.json)).collect();
                json!({ "term": computation.term, "operands": operands })
            }
        })))
    });
    let Some(Json::Object(mut settings)) = plain.and_then(Tree::into_plain) else { return "{}".to_owned() };
    settings.retain(|key, value| !value.is_null() && block.has_member(key));
    canonical(&settings.into())
}
