//! Checks an extract, which is Pkl generated from existing resources, by evaluating it and comparing the result with
//! them.
//!
//! If properties differ, the extract is written again, with those properties keeping their stored values. Any
//! remaining difference is reported, with its consequence if applying the forma would replace or delete
//! something.

use super::declare::{Key, MismatchedPaths, sorted, target_key};
use super::differences::{Comparison, Difference, Kind};
use super::index::Index;
use super::resources::{omission_report, report_on};
use super::values::is_below;
use super::{ExtractRequest, Extracted, FoundTarget, Loss, Report, attempt, deletions};
use crate::extract::{Fields, Schema};
use crate::lower::evaluate_partly;
use crate::wire::write_value;
use crate::{Forma, FormaRequest, Target};
use formwork_core_model::{Diagnostics, Expr, ProjectId, same};
use pkl_core::host::{ModuleReader, ReadError};
use pkl_core::{EvaluatorBuilder, ModuleSource};
use serde_json::json;
use std::collections::HashMap;
use std::sync::Arc;

/// The scheme under which the files of an extract are evaluated.
pub const SCHEME: &str = "extract";

/// The value passed for each secret that the forma takes as input.
const PLACEHOLDER: &str = "placeholder";

/// The maximum number of evaluation errors that are reported.
const MAX_ERRORS: usize = 10;

/// Writes existing resources as a forma, and checks it by evaluating it and comparing the result with them.
///
/// `evaluator` must resolve what the forma imports, for modules under [`SCHEME`].
pub fn write_checked(request: &ExtractRequest<'_>, evaluator: &dyn Fn() -> EvaluatorBuilder) -> Extracted {
    let mut extracted = attempt(request, &MismatchedPaths::new());
    let mut findings = CheckResult::new(request, &extracted, evaluator());
    if !findings.mismatched_paths.is_empty() {
        extracted = attempt(request, &findings.mismatched_paths);
        findings = CheckResult::new(request, &extracted, evaluator());
    }
    extracted.reports.extend(findings.reports);
    extracted.reports.extend(deletions(&extracted.reports, request.resources));
    extracted
}

/// The files of an extract, in memory.
struct Files(HashMap<String, String>);

impl ModuleReader for Files {
    fn scheme(&self) -> &str {
        SCHEME
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        let path = uri.split_once(":/").map(|(_, path)| pkl_core::reader::percent_decode(path));
        path.and_then(|path| self.0.get(&*path)).cloned().ok_or(ReadError::NotFound)
    }
}

/// Evaluates an extract in memory, with a dummy value for each secret input. Also returns its errors and warnings.
fn evaluated(extracted: &Extracted, evaluator: EvaluatorBuilder) -> Result<(Forma, Diagnostics), String> {
    let flags = extracted.reports.iter().filter_map(|report| match &report.loss {
        Loss::Secret { flag } => Some((flag.clone()?, PLACEHOLDER)),
        _ => None,
    });
    let files = Files(extracted.files.iter().map(|file| (file.path.clone(), file.text.clone())).collect());
    let evaluator = evaluator.module_reader(files).properties(flags).build();
    let module = ModuleSource::Uri(format!("{SCHEME}:/main.pkl"));
    let request = FormaRequest {
        module: &module,
        base: None,
        project: &ProjectId::from(""),
        drawn: None,
        expander: None,
    };
    evaluate_partly(&evaluator, &request).map_err(|error| error.to_string())
}

/// The results of one check.
#[derive(Default)]
struct CheckResult {
    reports: Vec<Report>,
    mismatched_paths: MismatchedPaths,
}

impl CheckResult {
    /// Evaluates an extract, and compares each of its declarations with the request.
    fn new(request: &ExtractRequest<'_>, extracted: &Extracted, evaluator: EvaluatorBuilder) -> Self {
        let mut findings = Self::default();
        match evaluated(extracted, evaluator) {
            Err(error) => findings.invalid("main.pkl", error.lines().next().unwrap_or_default()),
            Ok((forma, found)) => {
                for error in found.errors().take(MAX_ERRORS) {
                    let file = error
                        .place
                        .as_ref()
                        .and_then(|place| Some((place.file.strip_prefix("extract:/")?, place.line)));
                    let place =
                        file.map_or_else(|| "main.pkl".to_owned(), |(file, line)| format!("{file}:{line}"));
                    findings.invalid(&place, &error.message);
                }
                findings.stacks(request, &forma);
                for target in request.targets {
                    findings.target(target, &forma, &extracted.reports);
                }
                findings.resources(request, &forma, &extracted.reports, found.has_errors());
            }
        }
        findings
    }

    /// Reports that the extract does not evaluate at `place`.
    fn invalid(&mut self, place: &str, error: &str) {
        self.reports.push(report_on(place, "", Loss::Invalid, &format!("it does not evaluate: {error}")));
    }

    /// Reports the stacks and named policies that evaluate to other values than the request has.
    fn stacks(&mut self, request: &ExtractRequest<'_>, forma: &Forma) {
        for stack in request.stacks {
            let Some(written) = forma.stacks.iter().find(|declared| declared.label == stack.label) else {
                continue;
            };
            let has_output = |(name, value): &(Arc<str>, Expr)| {
                written
                    .outputs
                    .get(name)
                    .is_some_and(|output| same(&write_value(output), &write_value(value)))
            };
            for (path, is_same) in [
                ("Description", written.description == stack.description),
                ("Policies", same(&json!(written.policies), &json!(stack.policies))),
                ("Protect", written.safeguards.protect == stack.safeguards.protect),
                ("Retain", written.safeguards.retain == stack.safeguards.retain),
                ("Outputs", stack.outputs.iter().all(has_output)),
            ] {
                if !is_same {
                    self.reports.push(report_on(&stack.label, path, Loss::Differs, Kind::Changed.message()));
                }
            }
        }
        for policy in request.policies {
            let written = forma.policies.iter().find(|declared| declared.label == policy.label);
            if written.is_some_and(|declared| !same(&declared.config, &policy.config)) {
                self.reports.push(report_on(&policy.label, "", Loss::Differs, Kind::Changed.message()));
            }
        }
    }

    /// Reports the differences in a target's configuration, and records their paths for the next attempt.
    fn target(&mut self, target: &FoundTarget, forma: &Forma, reported: &[Report]) {
        let label = target.label.as_str();
        let Some(written) = forma.targets.iter().find(|declared| declared.label == target.label) else {
            // Unless it was left out on purpose, it failed to evaluate. The empty path marks all of it as mismatched.
            if !reported.iter().any(|report| {
                report.type_name.is_none() && report.label == label && report.loss == Loss::LeftOut
            }) {
                self.mismatched_paths.insert(target_key(label), vec![String::new()]);
            }
            return;
        };
        for difference in
            (Comparison { schema: None, is_read: false }).differences(&target.config, &written.config)
        {
            let path = Fields::within("Config", &difference.path);
            let message = difference.kind.message();
            self.reports.push(if is_immutable_setting(written, &difference) {
                let message = format!("{message}, so applying it would replace the target and its resources");
                report_on(label, &path, Loss::WouldReplace, &message)
            } else {
                report_on(label, &path, Loss::Differs, message)
            });
            self.mismatched_paths.entry(target_key(label)).or_default().push(path);
        }
    }

    /// Reports the resources that are missing or differ, and records the differing paths for the next attempt.
    /// `reported` has the omissions that are already known.
    fn resources(
        &mut self,
        request: &ExtractRequest<'_>,
        forma: &Forma,
        reported: &[Report],
        has_errors: bool,
    ) {
        let key = |resource: &crate::Resource| -> Key {
            [resource.stack.to_string(), resource.type_name.to_string(), resource.label.to_string()]
        };
        let written: HashMap<Key, &crate::Resource> =
            forma.resources.iter().map(|resource| (key(resource), resource)).collect();
        let mut left_out: HashMap<_, Vec<&Report>> = HashMap::new();
        for report in
            reported.iter().filter(|report| matches!(report.loss, Loss::LeftOut | Loss::PropertyLeftOut))
        {
            let of = (report.stack.as_deref(), report.type_name.as_deref(), report.label.as_str());
            left_out.entry(of).or_default().push(report);
        }
        let mut fields = HashMap::new();
        // The reports of `sorted` are discarded, since writing the extract has made them already.
        for resource in sorted(request, &Index::new(request.packages), &mut Vec::new()) {
            let found = resource.found;
            let own =
                left_out.get(&(found.stack.as_deref(), Some(found.type_name.as_str()), found.label.as_str()));
            let own = own.map_or(&[][..], Vec::as_slice);
            let Some(written) = written.get(&resource.key()) else {
                if !own.iter().any(|report| report.loss == Loss::LeftOut) {
                    self.reports.push(omission_report(found, "its declaration does not evaluate".to_owned()));
                }
                continue;
            };
            if written.safeguards != request.safeguards_of(found) {
                let message = "its `protect` or `retain` cannot be written, so applying it would change them";
                self.reports.push(found.report(String::new(), Loss::Differs, message));
            }
            let schema = &written.schema.schema;
            let fields =
                fields.entry(std::ptr::from_ref(schema)).or_insert_with(|| Fields::from_schema(schema));
            // An unmanaged resource's values were read from its provider, and not declared.
            let is_read = found.managed_stack().is_none();
            let comparison = Comparison { schema: Some((fields, &schema.hints)), is_read };
            for difference in comparison.differences(&found.properties, &written.properties) {
                let message = difference.kind.message();
                // A value that only one side of an unmanaged resource has may be the provider's default.
                let is_certain = !is_read || difference.kind == Kind::Changed;
                if is_certain && is_immutable(schema, &difference.field) {
                    let message = format!("{message}, so applying it would replace the resource");
                    self.reports.push(found.report(difference.path.clone(), Loss::WouldReplace, message));
                } else if !own.iter().any(|report| is_below(&report.path, &difference.path)) {
                    let verb = if is_certain { "would" } else { "may" };
                    let message = format!("{message}, so applying it {verb} change the resource");
                    self.reports.push(found.report(difference.path.clone(), Loss::Differs, message));
                }
                // An unmanaged resource has no stored value, and a value that is close is better than none.
                if !is_read || has_errors && difference.kind == Kind::Missing {
                    self.mismatched_paths.entry(resource.key()).or_default().push(difference.path);
                }
            }
        }
    }
}

/// Whether a change of a field forces a replacement: it, a field around it or a field in it is create-only.
fn is_immutable(schema: &Schema, field: &str) -> bool {
    let mut immutable = schema.hints.iter().filter(|(_, hint)| hint.create_only);
    immutable.any(|(key, _)| is_below(field, key) || is_below(key, field))
}

/// Whether changing a setting replaces the target, which it does unless a hint allows the change.
fn is_immutable_setting(target: &Target, difference: &Difference) -> bool {
    let mut hints = target.config_schema.iter().flat_map(|schema| &schema.hints);
    !hints.any(|(key, hint)| !hint.create_only && is_below(&difference.field, key))
}
