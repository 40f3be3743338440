//! Facts about particular providers' types that the protocol cannot state. They are in `facts.json`, apart from the few that
//! crates below this one need: the host's default hints, `is_state_only`, and the writers of files in `formwork_hcl`.
//!
//! The file has a [`Section`] for each field of [`TypeFacts`]. Every entry has the `types` that it holds for, and the `reason`
//! why it holds. Types have their provider's names, and may start or end with `*`.

mod containers;
mod discovery;
mod extracts;
mod hints;

pub(crate) use containers::ContainerKind;
pub(crate) use discovery::ListingDataSource;
use formwork_core_model::ContentAttribute;
use formwork_model::Json;
use formwork_plugin::AttributeRole;
pub use hints::add_hints;
use serde::Deserialize;
use std::sync::LazyLock;

pub(crate) static FACTS: LazyLock<TypeFacts> = LazyLock::new(|| {
    serde_json::from_str(include_str!("facts.json")).expect("the file is embedded, and a test parses it")
});

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TypeFacts {
    /// The types whose objects contain others.
    pub(crate) containers: Section<ContainerKind>,
    /// The types whose dependents must be deleted first, since they block the delete or their loss cannot be seen.
    attachments: Section<hints::Attached>,
    /// The types whose objects discovery treats as parts of others.
    parents: Section<discovery::Part>,
    /// The required arguments of lists that no parent supplies.
    pub(crate) list_arguments: Section<discovery::ListArgument>,
    /// The types whose objects are listed with a data source, in place of their own list.
    pub(crate) listed_by_data_source: Section<ListingDataSource>,
    /// The types whose only object in a parent has the list's arguments as its identity. A read shows whether it exists.
    pub(crate) listed_by_parent: Section,
    /// The lists that take their limit as the size of their only page.
    pub(crate) list_limits: Section<discovery::ListLimit>,
    /// The lists that omit an object which they cannot read.
    lists_without_unreadable: Section,
    /// The types whose reads report an object that they may not read as gone.
    pub(crate) missing_if_denied: Section<discovery::Witness>,
    /// The rate limits that all clients of an account share.
    account_limits: Section<discovery::AccountLimit>,
    /// The provider's settings with which a list finds nothing.
    hiding_settings: Section<formwork_core_model::HidingSetting>,
    /// The members of listed identities that spell a domain name as a zone file does.
    pub(crate) listed_domains: Section<Attributes>,
    /// The types that discovery scans only on request.
    scanned_on_request: Section,
    /// The objects that a cloud creates by itself.
    default_objects: Section<formwork_core_model::DefaultHint>,
    /// JSON pointers to the attributes that label a discovered object, the best first.
    labels: Section<Attributes>,
    /// The types whose objects are outlived by those that name them.
    survivors: Section<hints::Survivors>,
    /// The types that hold only a secret, so that a rotation may replace them.
    secret_holders: Section<hints::SecretHolder>,
    /// The attributes whose change replaces the object, although the provider plans an update while they are unknown.
    pub(crate) replacing_values: Section<Attributes>,
    /// The sensitive attributes that are no secret in some objects, and that an extract writes out for those.
    pub(crate) public_values: Section<PublicValue>,
    /// The other types that store a secret for clients, and so get a rotated one last.
    secret_stores: Section,
    /// The types whose objects have nothing but their arguments.
    fully_described: Section,
    /// The types whose objects can hold data that no read shows, and that does not stop a delete.
    unseen_data: Section,
    /// The properties that repeat the objects of other types.
    inline_parts: Section<extracts::Parts>,
    /// The values by which such an object is recognised in a list.
    inline_keys: Section<discovery::InlineKeys>,
    /// The objects, beside its parent, that an object names by several attributes together.
    compound_links: Section<extracts::CompoundLink>,
    /// The defaults of the options that only a state holds, and that an import leaves unset.
    pub(crate) local_options: Section<Defaults>,
    /// The types whose reads lack something that a create needs.
    unread: Section<extracts::Unread>,
    /// The settable attributes that the service usually fills, with values that hold for only one object.
    pub(crate) assigned: Section<Attributes>,
    /// The types that manage the objects of another.
    pub(crate) synonyms: Section<Synonym>,
    /// The prefixes that stand for another.
    pub(crate) renamed_prefixes: Section<Synonym>,
    /// The types that manage the same objects with and without a version at their end.
    pub(crate) versioned: Section,
    /// The attributes that make up an object's name.
    pub(crate) names: Section<Attributes>,
    /// The types that manage many links, each of which another type manages singly.
    pub(crate) link_lists: Section<LinkLists>,
    /// The types that manage some elements of a list, beside other resources with the same id.
    pub(crate) shared_lists: Section<SharedList>,
    /// The types whose objects only link their parents, and are identified by them.
    pub(crate) links: Section,
    /// The types whose create takes over an object that exists.
    pub(crate) takeovers: Section<Takeover>,
    /// The arguments with which a declaration asks for that.
    pub(crate) overwriting_arguments: Section<Attributes>,
    /// The objects, beside the `default_objects`, that exist before any create and that a create is meant to write.
    initial_objects: Section<formwork_core_model::DefaultHint>,
    /// The types whose objects hold no data, so that one which is as declared can be taken over.
    pub(crate) grants: Section,
    /// The types that can be asked whether a parent has such a setting.
    pub(crate) settings: Section<SettingFact>,
    /// The errors with which a data source or a list says that there is no such object.
    pub(crate) missing_objects: Section<ErrorWords>,
    /// The types whose `namespace` is not part of their ids.
    pub(crate) namespaced: Section,
    /// The providers that can name the account or cluster behind a target.
    pub(crate) scopes: Section<ScopeRecipe>,
    /// The services whose objects belong to an account, and to none of its regions.
    global: Section<hints::Global>,
    /// The providers that may get more than ten writes at once, because no rate limit can fail them.
    pub(crate) many_writes: Section,
    /// The attributes that identify an object of a module.
    pub(crate) identifying: Section<Identifying>,
    /// The attributes that hold random values.
    pub(crate) random_values: Section<Attributes>,
    /// The attributes that may state when an object ends.
    pub(crate) expiry_dates: Section<Attributes>,
    /// The types whose objects are known to end by themselves.
    pub(crate) lifetimes: Section<Lifetime>,
    /// The computed attributes that stand for content.
    content_attributes: Section<ContentAttribute>,
    /// The settable attributes that change without anyone's edit. Dots join the names of nested ones. All entries for a type hold.
    moved_by_service: Section<Attributes>,
    /// The lists of blocks in which one empty block means that there are none.
    cleared_by_empty_block: Section<Attributes>,
    /// The top-level attributes that name a file of which only the content is sent.
    uploads: Section<hints::Upload>,
    /// The types that must be read before a delete if they have stages other than the standard one.
    pub(crate) movable_stages: Section<Stages>,
    /// The attributes that let a delete take an object's contents along.
    pub(crate) forced_deletes: Section<Attributes>,
    /// The data sources that write a file.
    pub(crate) writing_reads: Section,
    /// The types whose plan can change while their arguments and objects stay the same.
    pub(crate) unstable_plans: Section,
}

impl TypeFacts {
    /// Whether an error says that there is no such object.
    pub(crate) fn says_missing(&self, provider_type: &str, error: &str) -> bool {
        let error = error.to_lowercase();
        self.missing_objects
            .for_type(provider_type)
            .is_some_and(|missing| missing.words.iter().any(|words| error.contains(words)))
    }

    /// Whether an object with these properties is still as its service has made it.
    pub(crate) fn is_initial(&self, provider_type: &str, properties: &Json) -> bool {
        let mut entries = self.default_objects.entries().chain(self.initial_objects.entries());
        entries.any(|entry| entry.types.matches(provider_type) && entry.fact.matches(properties, None))
    }

    /// Whether the facts supply arguments for a type's list.
    pub(crate) fn has_list_arguments(&self, provider_type: &str) -> bool {
        self.list_arguments.has(provider_type)
            || self.parents.for_type(provider_type).is_some_and(|part| !part.list.is_empty())
    }
}

/// An `attribute` that is public `when` another one `is` one of some strings.
#[derive(Deserialize)]
pub(crate) struct PublicValue {
    pub(crate) attribute: String,
    pub(crate) when: String,
    pub(crate) is: Vec<Json>,
}

/// The entries that answer one question, in the order of their precedence.
#[derive(Deserialize)]
pub(crate) struct Section<T = ()>(Vec<Entry<T>>);

#[derive(Deserialize)]
pub(crate) struct Entry<T> {
    pub(crate) types: Patterns,
    pub(crate) reason: String,
    #[serde(flatten)]
    pub(crate) fact: T,
}

impl<T> Section<T> {
    pub(crate) fn entries(&self) -> impl Iterator<Item = &Entry<T>> {
        self.0.iter()
    }

    /// The fact of the first entry for a type.
    pub(crate) fn for_type(&self, provider_type: &str) -> Option<&T> {
        self.entries().find(|entry| entry.types.matches(provider_type)).map(|entry| &entry.fact)
    }

    pub(crate) fn has(&self, provider_type: &str) -> bool {
        self.for_type(provider_type).is_some()
    }

    /// The types of all entries, as they are written.
    pub(crate) fn types(&self) -> impl Iterator<Item = &str> {
        self.entries().flat_map(|entry| entry.types.iter())
    }
}

/// Names, each of which may start or end with `*`.
#[derive(Deserialize)]
pub(crate) struct Patterns(Vec<String>);

impl Patterns {
    pub(crate) fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    pub(crate) fn matches(&self, name: &str) -> bool {
        self.iter().any(|pattern| matches_pattern(pattern, name))
    }
}

/// Whether a name matches one of [`Patterns`].
pub(crate) fn matches_pattern(pattern: &str, name: &str) -> bool {
    match (pattern.strip_prefix('*'), pattern.strip_suffix('*')) {
        (Some(ending), _) => name.ends_with(ending),
        (None, Some(start)) => name.starts_with(start),
        (None, None) => name == pattern,
    }
}

#[derive(Deserialize)]
pub(crate) struct Attributes {
    pub(crate) attributes: Vec<String>,
}

#[derive(Deserialize)]
pub(crate) struct SharedList {
    /// The attribute with the resource's own elements.
    pub(crate) list: String,
    /// The flag with which it manages the whole list.
    pub(crate) unless: String,
}

#[derive(Deserialize)]
pub(crate) struct Defaults {
    pub(crate) values: serde_json::Map<String, Json>,
}

#[derive(Deserialize)]
pub(crate) struct Synonym {
    pub(crate) usual: String,
}

#[derive(Deserialize)]
pub(crate) struct LinkLists {
    /// The attribute with the end that all links have.
    pub(crate) shared: String,
    pub(crate) lists: Vec<LinkList>,
}

/// Each item of the attribute `list` stands for an object of `link_type` that has the item in its `attribute`.
#[derive(Deserialize)]
pub(crate) struct LinkList {
    pub(crate) list: String,
    pub(crate) link_type: String,
    pub(crate) attribute: String,
}

#[derive(Deserialize)]
pub(crate) struct Takeover {
    /// `None` makes an exception to a later entry.
    pub(crate) probe: Option<ExistenceProbe>,
}

#[derive(Deserialize)]
pub(crate) struct SettingFact {
    pub(crate) lookup: SettingLookup,
}

/// The call that finds a setting by the id of its parent.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SettingLookup {
    Import,
    Read,
}

#[derive(Deserialize)]
pub(crate) struct ErrorWords {
    /// In lower case.
    pub(crate) words: Vec<String>,
}

/// The way to find out whether the object of a create exists.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ExistenceProbe {
    /// It is the file at its `filename`.
    File,
    /// A read finds it by its declared attributes. Its id is its `name`, if it has one.
    Read,
    /// A read returns the `privileges` that the grantee has.
    Privileges,
    /// A read returns the `value` of each declared `key`, which is empty for a missing one.
    Entries,
    /// The data source of the same type finds it, and takes its `name` in this argument.
    DataSource(String),
    /// An import finds it by this id, in which `{name}` stands for an attribute.
    Import(String),
    /// An import may find it by its path or name. The answer counts only if the create then returns that id.
    LikelyId,
}

/// The data sources that name the place behind a provider's targets.
#[derive(Deserialize)]
pub(crate) struct ScopeRecipe {
    /// The key with which a configuration says that its endpoint has no accounts, as an S3-compatible store does.
    pub(crate) unless: Option<String>,
    /// The whole place, and then the parts of it.
    pub(crate) parts: Vec<ScopeProbe>,
    /// Without it, a running provider may come to reach another place.
    pub(crate) fixed_by: Option<FixedCredentials>,
}

/// The sources of credentials that tie a provider's process to one place. Any one of them is enough.
#[derive(Deserialize)]
pub(crate) struct FixedCredentials {
    pub(crate) settings: Vec<String>,
    pub(crate) variables: Vec<String>,
    /// The settings that take precedence over the variables.
    pub(crate) overridden_by: Vec<String>,
}

/// One value of a data source.
#[derive(Deserialize)]
pub(crate) struct ScopeProbe {
    pub(crate) data_source: String,
    pub(crate) arguments: Json,
    /// JSON pointers to the value, which versions of a provider name differently. The first that is set counts.
    pub(crate) value: Vec<String>,
    /// The words, in lower case, of errors which say that the target answers but does not disclose the value.
    pub(crate) undisclosed: Vec<String>,
}

#[derive(Deserialize)]
pub(crate) struct Identifying {
    pub(crate) attributes: Patterns,
    #[serde(with = "IdentifyingRole")]
    pub(crate) role: AttributeRole,
}

/// The file's spelling of an [`AttributeRole`].
#[derive(Deserialize)]
#[serde(remote = "AttributeRole", rename_all = "snake_case")]
enum IdentifyingRole {
    OwnName,
    Name,
    Id,
    Parent,
}

/// The attributes that state how long an object lasts.
#[derive(Deserialize)]
#[serde(untagged)]
pub(crate) enum Lifetime {
    Date {
        until: String,
    },
    /// Without `from`, the seconds count from the create.
    Lease {
        from: Option<String>,
        seconds: String,
        /// The attributes that ask for renewals, after which the stored lease says nothing.
        #[serde(default)]
        unless: Vec<String>,
    },
}

#[derive(Deserialize)]
pub(crate) struct Stages {
    pub(crate) attribute: String,
    pub(crate) standard: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn every_entry_has_a_reason_and_well_formed_types() {
        LazyLock::force(&FACTS);
        let sections: BTreeMap<String, Section> =
            serde_json::from_str(include_str!("facts.json")).expect("it has only sections");
        for (name, section) in sections {
            assert!(section.entries().all(|entry| entry.reason.ends_with('.')), "{name}");
            for pattern in section.types() {
                let rest = pattern.strip_prefix('*').or(pattern.strip_suffix('*')).unwrap_or(pattern);
                assert!(!rest.contains('*'), "{name}: {pattern}");
            }
        }
    }
}
