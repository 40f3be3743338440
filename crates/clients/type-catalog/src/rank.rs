//! Ranks the names of types by the words of a query.
//!
//! A query has several variants: as it is, with two words joined, and with synonyms. A name counts with its best.

use crate::vocabulary::{EVERYDAY_TYPES, FILLERS, SYNONYMS, UNNAMED_SERVICES};
use formwork_model::Suggest;
use std::collections::BTreeSet;

/// The most words of a query that count.
const MAX_TERMS: usize = 16;
/// The most variants of one query.
const MAX_VARIANTS: usize = 32;
/// The directory of the modules of a provider's data sources.
const DATA_SOURCES: &str = "data_source";

/// A name's letters and digits in lower case, so that `aws_s3_bucket` is found in `TFAWS::S3::Bucket`.
pub fn key(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

/// The runs of letters and digits, in lower case.
pub(crate) fn words(text: &str) -> Vec<String> {
    let runs = text.split(|letter: char| !letter.is_alphanumeric());
    runs.filter(|run| !run.is_empty()).map(str::to_lowercase).collect()
}

/// The words that a type is found by.
#[derive(Debug, Default)]
pub(crate) struct SearchName {
    /// The words of its own name, without the provider's prefix.
    pub(crate) words: Vec<String>,
    /// The words that it shares with the other types of its package or its kind. A query need not have them.
    pub(crate) context: Vec<String>,
    /// Its documentation, in lower case.
    pub(crate) doc: String,
    pub(crate) is_data_source: bool,
    /// Whether it goes before an equally good match.
    pub(crate) is_preferred: bool,
}

impl SearchName {
    /// The name of the module with an address such as `@tfaws/s3/bucket.pkl`.
    pub(crate) fn of_module(address: &str) -> Self {
        let path = address.trim_start_matches('@').trim_end_matches(".pkl");
        let (package, path) = path.split_once('/').unwrap_or(("", path));
        let mut parts: Vec<&str> = path.split('/').filter(|part| !is_version(part)).collect();
        let is_data_source = parts.len() > 1 && parts[0] == DATA_SOURCES;
        let mut context = vec![key(package)];
        context.extend(package.strip_prefix("tf").map(key));
        if is_data_source {
            parts.remove(0);
            context.extend(["data", "source", "datasource"].map(str::to_owned));
        }
        // A type whose name is one word has it as its service too.
        parts.dedup();
        let words = parts.into_iter().flat_map(words).collect();
        Self { words, context, is_data_source, ..Self::default() }
    }

    /// The name's position in the list of commonly used types, if it is one of them.
    fn everyday_position(&self) -> Option<usize> {
        let name = self.words.join(" ");
        EVERYDAY_TYPES.iter().position(|everyday| *everyday == name)
    }
}

/// Whether a directory has the modules of one version of an API, as `v1.34` has.
fn is_version(directory: &str) -> bool {
    directory.strip_prefix('v').is_some_and(|rest| rest.starts_with(|first: char| first.is_ascii_digit()))
}

#[derive(Clone, PartialEq)]
struct Term {
    text: String,
    /// Whether the user typed it. Only then may it be a part of a word, or a word of the documentation.
    is_typed: bool,
}

/// One way to understand a query.
#[derive(Clone, PartialEq)]
struct QueryVariant {
    terms: Vec<Term>,
    /// Whether it lacks a word of the query, and so counts only for a name that has no other words.
    is_shortened: bool,
}

impl QueryVariant {
    /// The variant with other words in place of `count` terms.
    fn replaced(&self, start: usize, count: usize, replacement: &str) -> Self {
        let new = replacement.split_whitespace().map(|word| Term { text: word.to_owned(), is_typed: false });
        let mut terms = self.terms[..start].to_vec();
        terms.extend(new);
        terms.extend_from_slice(&self.terms[start + count..]);
        Self { terms, is_shortened: self.is_shortened || replacement.is_empty() }
    }

    /// The variant with other words in place of a phrase, if it has that.
    fn translated(&self, phrase: &str, replacement: &str) -> Option<Self> {
        let phrase: Vec<&str> = phrase.split(' ').collect();
        let is_phrase =
            |terms: &[Term]| terms.iter().zip(&phrase).all(|(term, word)| is_same(&term.text, word));
        let start = self.terms.windows(phrase.len()).position(is_phrase)?;
        Some(self.replaced(start, phrase.len(), replacement))
    }
}

/// The variants of a query: as typed, with each pair of adjacent words joined, without a service's name, and with
/// synonyms.
fn variants(typed: &[String]) -> Vec<QueryVariant> {
    let terms = typed.iter().map(|text| Term { text: text.clone(), is_typed: true }).collect();
    let literal = QueryVariant { terms, is_shortened: false };
    let mut all = vec![literal.clone()];
    all.extend(typed.windows(2).enumerate().map(|(start, pair)| literal.replaced(start, 2, &pair.concat())));
    let omissions = UNNAMED_SERVICES.iter().map(|service| (*service, ""));
    for (phrase, replacement) in omissions.chain(SYNONYMS.iter().copied()) {
        let new: Vec<QueryVariant> =
            all.iter().filter_map(|variant| variant.translated(phrase, replacement)).collect();
        for variant in new {
            if all.len() < MAX_VARIANTS && !all.contains(&variant) {
                all.push(variant);
            }
        }
    }
    all
}

/// Whether two words are equal, or one is the other's plural.
fn is_same(one: &str, other: &str) -> bool {
    let is_plural = |plural: &str, singular: &str| {
        let is_regular = matches!(plural.strip_prefix(singular), Some("s" | "es"));
        let stem = singular.strip_suffix('y');
        singular.len() > 2 && (is_regular || stem.is_some() && plural.strip_suffix("ies") == stem)
    };
    one == other || is_plural(one, other) || is_plural(other, one)
}

/// The number of first words that together spell a term. With `may_stop_early`, the last of them may go on.
fn spelling(words: &[String], term: &str, may_stop_early: bool) -> Option<usize> {
    let mut rest = term;
    for (index, word) in words.iter().enumerate() {
        if is_same(rest, word) || may_stop_early && word.starts_with(rest) {
            return Some(index + 1);
        }
        rest = rest.strip_prefix(word.as_str())?;
    }
    None
}

/// Marks in `covered` the words of a name that spell a term, and returns whether there are any. With `is_partial`, the
/// term may also be the beginning or a part of a word.
fn mark_matching_words(covered: &mut [bool], words: &[String], term: &str, is_partial: bool) -> bool {
    let mut is_found = false;
    for (start, word) in words.iter().enumerate() {
        // Shorter terms are inside too many words.
        let is_inside = is_partial && term.len() > 3 && word.contains(term);
        if let Some(count) = spelling(&words[start..], term, is_partial).or(is_inside.then_some(1)) {
            covered[start..start + count].fill(true);
            is_found = true;
        }
    }
    is_found
}

/// How closely a name fits one variant of a query. Each field counts terms or words, and fewer are better.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    missing: usize,
    only_in_doc: usize,
    partial: usize,
    /// The words of the name that the query lacks.
    extra: usize,
}

/// Measures how well a name fits one variant of a query. `None` if it does not match at all.
fn fit(name: &SearchName, variant: &QueryVariant) -> Option<Fit> {
    let mut covered = vec![false; name.words.len()];
    let mut fit = Fit::default();
    for Term { text, is_typed } in &variant.terms {
        // `|` does not short-circuit, so the name's own words are marked even if the context has the term.
        if name.context.contains(text) | mark_matching_words(&mut covered, &name.words, text, false) {
            continue;
        }
        let begins_context =
            text.len() > 2 && name.context.iter().any(|word| word.starts_with(text.as_str()));
        if *is_typed && (mark_matching_words(&mut covered, &name.words, text, true) || begins_context) {
            fit.partial += 1;
        } else if *is_typed && text.len() > 2 && name.doc.contains(text.as_str()) {
            fit.only_in_doc += 1;
        } else if *is_typed {
            fit.missing += 1;
        } else {
            // A term that was not typed, such as a synonym, must match exactly.
            return None;
        }
    }
    fit.extra = covered.iter().filter(|is_covered| !**is_covered).count();
    let has_own_word = covered.contains(&true);
    let is_too_loose = variant.is_shortened && (fit.extra > 0 || fit.missing > 0);
    (!variant.terms.is_empty() && (fit.missing == 0 || has_own_word) && !is_too_loose).then_some(fit)
}

/// The order of equally complete matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Tier {
    WholeName,
    Everyday,
    WholeNameOfDataSource,
    EverydayDataSource,
    Other,
    OtherDataSource,
}

/// The place of a name among the matches. The fields are in the order of their weight, and less is better.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    missing: usize,
    only_in_doc: usize,
    partial: usize,
    tier: Tier,
    is_not_preferred: bool,
    everyday_position: usize,
    extra: usize,
    length: usize,
}

/// Ranks a name by the variant that it fits best. `None` if it fits none.
fn rank(name: &SearchName, variants: &[QueryVariant]) -> Option<Rank> {
    let Fit { missing, only_in_doc, partial, extra } =
        variants.iter().filter_map(|variant| fit(name, variant)).min()?;
    let everyday_position = name.everyday_position();
    let tier = match (name.is_data_source, extra, everyday_position) {
        (false, 0, _) if partial == 0 => Tier::WholeName,
        (false, _, Some(_)) => Tier::Everyday,
        (false, _, None) => Tier::Other,
        (true, 0, _) if partial == 0 => Tier::WholeNameOfDataSource,
        (true, _, Some(_)) => Tier::EverydayDataSource,
        (true, _, None) => Tier::OtherDataSource,
    };
    Some(Rank {
        missing,
        only_in_doc,
        partial,
        tier,
        is_not_preferred: !name.is_preferred,
        everyday_position: everyday_position.unwrap_or(usize::MAX),
        extra,
        length: name.words.iter().map(String::len).sum(),
    })
}

/// The names that match a query, by their positions, the best first.
pub(crate) struct Ranking {
    pub(crate) positions: Vec<usize>,
    /// Whether they have every word of the query. If not, they are only the nearest.
    pub(crate) has_all_words: bool,
}

/// The names that have all terms, or else those that lack the fewest.
fn ranking(names: &[&SearchName], terms: &[String]) -> Ranking {
    let variants = variants(terms);
    let ranks =
        names.iter().enumerate().filter_map(|(position, name)| Some((rank(name, &variants)?, position)));
    let mut ranks: Vec<(Rank, usize)> = ranks.collect();
    ranks.sort();
    let fewest = ranks.first().map(|(rank, _)| rank.missing);
    ranks.retain(|(rank, _)| Some(rank.missing) == fewest);
    Ranking {
        positions: ranks.into_iter().map(|(_, position)| position).collect(),
        has_all_words: fewest == Some(0),
    }
}

/// The words of a query, without fillers such as "the" unless it has nothing else.
fn terms(query: &str) -> Vec<String> {
    let all = words(query);
    let is_only_fillers = all.iter().all(|word| FILLERS.contains(&word.as_str()));
    all.into_iter()
        .filter(|word| is_only_fillers || !FILLERS.contains(&word.as_str()))
        .take(MAX_TERMS)
        .collect()
}

/// The terms, with the nearest word of a name in place of each that no name has.
fn corrected(names: &[&SearchName], terms: &[String]) -> Vec<String> {
    let all_words = names.iter().flat_map(|name| name.words.iter().chain(&name.context));
    let known: BTreeSet<&str> = all_words.map(String::as_str).collect();
    let correct = |term: &String| {
        let is_synonym = SYNONYMS.iter().any(|(phrase, _)| phrase.split(' ').any(|word| word == term));
        let near = Suggest::default().nearest(term, known.iter().copied());
        if is_synonym { term.clone() } else { near.unwrap_or(term).to_owned() }
    };
    terms.iter().map(correct).collect()
}

/// Searches names. If none has every word of the query, misspelt words are corrected.
pub(crate) fn search(names: &[&SearchName], query: &str) -> Ranking {
    let terms = terms(query);
    let found = ranking(names, &terms);
    if found.has_all_words {
        return found;
    }
    let near = ranking(names, &corrected(names, &terms));
    Ranking {
        positions: if near.has_all_words { near.positions } else { found.positions },
        has_all_words: false,
    }
}

/// The module addresses that have all terms, the best first. `terms_for` computes the terms from the modules' names.
fn rank_modules<'a>(
    addresses: &[&'a str],
    terms_for: impl Fn(&[&SearchName]) -> Vec<String>,
) -> Vec<&'a str> {
    let names: Vec<SearchName> = addresses.iter().copied().map(SearchName::of_module).collect();
    let names: Vec<&SearchName> = names.iter().collect();
    let found = ranking(&names, &terms_for(&names));
    if !found.has_all_words {
        return Vec::new();
    }
    found.positions.into_iter().map(|position| addresses[position]).collect()
}

/// The modules whose addresses, such as `@tfaws/s3/bucket.pkl`, have every word of a query, the best first. None is read.
pub fn search_modules<'a>(addresses: &[&'a str], query: &str) -> Vec<&'a str> {
    rank_modules(addresses, |_| terms(query))
}

/// The module that a wrong path in a package most likely means.
pub fn nearest_module<'a>(addresses: &[&'a str], path: &str) -> Option<&'a str> {
    let mut addresses = addresses.to_vec();
    if let Some((version, _)) = path.split_once('/').filter(|(directory, _)| is_version(directory)) {
        // Equal matches keep their order, so the version that was written stays if it exists.
        addresses.sort_by_key(|address| address.split('/').nth(1) != Some(version));
    }
    let addresses = &addresses[..];
    let best = |query: &str| {
        let exact = search_modules(addresses, query).first().copied();
        exact.or_else(|| rank_modules(addresses, |names| corrected(names, &terms(query))).first().copied())
    };
    let parts: Vec<&str> = path.split('/').filter(|part| !is_version(part)).collect();
    // A guessed directory is more often wrong than the file's name.
    best(&parts.join("/")).or_else(|| best(parts.last()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Types of the AWS provider: for each query below, the wanted one and its nearest rivals.
    const RESOURCES: &str = "acm_certificate alb batch_job_queue cloudfront_distribution cloudfront_function cloudfront_key_group \
        cloudwatch_log_group connect_queue db_instance db_parameter_group db_subnet_group default_subnet \
        default_vpc dms_certificate dynamodb_table dynamodb_table_item dynamodb_tag ec2_instance_state \
        ecs_express_gateway_service ecs_service eks_cluster iam_instance_profile iam_policy iam_role \
        iam_role_policy iam_role_policy_attachment instance iot_certificate key_pair \
        lambda_event_source_mapping lambda_function lambda_permission lb lb_listener lb_target_group \
        lightsail_bucket lightsail_container_service load_balancer_policy msk_topic nat_gateway \
        nat_gateway_eip_association rds_cluster_instance rds_instance_state route53_query_log route53_record \
        route53_records_exclusive route53_zone s3_bucket s3_bucket_policy s3_bucket_versioning \
        s3control_bucket_policy s3tables_table_bucket_policy scheduler_schedule scheduler_schedule_group \
        secretsmanager_secret secretsmanager_secret_policy secretsmanager_secret_version secretsmanager_tag \
        security_group sns_topic sns_topic_subscription sqs_queue sqs_queue_policy sqs_queue_redrive_policy \
        subnet vpc vpc_endpoint vpc_peering_connection vpc_security_group_egress_rule \
        vpc_security_group_ingress_rule";
    const DATA: &str = "instance lb vpc caller_identity service sqs_queue";

    fn addresses() -> Vec<String> {
        let resource = |name: &str| {
            let (service, rest) = name.split_once('_').unwrap_or((name, name));
            format!("@tfaws/{service}/{rest}.pkl")
        };
        let data_sources = DATA.split(' ').map(|name| format!("@tfaws/data_source/{name}.pkl"));
        RESOURCES.split_whitespace().map(resource).chain(data_sources).collect()
    }

    #[test]
    fn everyday_words_find_the_main_type_first() {
        let addresses = addresses();
        let addresses: Vec<&str> = addresses.iter().map(String::as_str).collect();
        for (query, expected) in [
            ("ec2 instance", "instance/instance"),
            ("rds instance", "db/instance"),
            ("load balancer", "lb/lb"),
            ("vpc", "vpc/vpc"),
            ("subnet", "subnet/subnet"),
            ("security group", "security/group"),
            ("s3 bucket", "s3/bucket"),
            ("queue", "sqs/queue"),
            ("topic", "sns/topic"),
            ("lambda", "lambda/function"),
            ("iam role", "iam/role"),
            ("dynamodb", "dynamodb/table"),
            ("secret", "secretsmanager/secret"),
            ("dns record", "route53/record"),
            ("certificate", "acm/certificate"),
            ("container service", "ecs/service"),
            ("kubernetes cluster", "eks/cluster"),
            ("cron", "scheduler/schedule"),
            ("log group", "cloudwatch/log_group"),
            ("nat gateway", "nat/gateway"),
            ("cdn", "cloudfront/distribution"),
            ("database", "db/instance"),
            ("secrets manager", "secretsmanager/secret"),
            ("route 53", "route53/record"),
            ("policies", "iam/policy"),
            ("ec2 key pair", "key/pair"),
            ("bucket policy", "s3/bucket_policy"),
            ("SecurityGroup", "security/group"),
            ("Topic", "sns/topic"),
            ("aws_s3_buc", "s3/bucket"),
            ("aws_s3_bucket_policy", "s3/bucket_policy"),
            ("TFAWS::Sqs::Queue", "sqs/queue"),
            ("data.aws_vpc", "data_source/vpc"),
            ("caller identity", "data_source/caller_identity"),
        ] {
            let found = search_modules(&addresses, query);
            assert_eq!(found.first().copied(), Some(format!("@tfaws/{expected}.pkl").as_str()), "{query}");
        }
        assert_eq!(search_modules(&addresses, "aws zebra"), [""; 0]);
        assert_eq!(search_modules(&addresses, ""), [""; 0]);
    }

    #[test]
    fn a_wrong_path_leads_to_the_module_that_exists() {
        let addresses = addresses();
        let addresses: Vec<&str> = addresses.iter().map(String::as_str).collect();
        for (path, expected) in [
            ("ec2/instance.pkl", Some("@tfaws/instance/instance.pkl")),
            ("ec2/security_group.pkl", Some("@tfaws/security/group.pkl")),
            ("rds/instance.pkl", Some("@tfaws/db/instance.pkl")),
            ("aws_s3_bucket.pkl", Some("@tfaws/s3/bucket.pkl")),
            ("s3/bukcet.pkl", Some("@tfaws/s3/bucket.pkl")),
            ("s3/Bucket", Some("@tfaws/s3/bucket.pkl")),
            ("messaging/queue.pkl", Some("@tfaws/sqs/queue.pkl")),
            ("s3/zebra.pkl", None),
        ] {
            assert_eq!(nearest_module(&addresses, path), expected, "{path}");
        }
    }
}
