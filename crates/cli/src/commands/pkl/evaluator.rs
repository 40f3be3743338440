//! Opens the evaluator that a `pkl` command's flags describe.

use crate::args::{PklHost, PklProject, TraceMode};
use crate::context::context;
use formwork_client::error::EvalError;
use formwork_client::pkl::Host;
use formwork_client::settings::{EvalOptions, ProjectOptions};

/// Opens an evaluator in a project. `format` is the output format that modules see.
pub(super) fn in_project(
    flags: &PklHost,
    project: &PklProject,
    format: Option<&str>,
) -> Result<Host, EvalError> {
    let project = ProjectOptions {
        project_dir: project.project_dir.clone(),
        omit_project_settings: project.omit_project_settings,
        no_project: project.no_project,
    };
    Host::new(&context(), &options(flags), &project, format)
}

/// Opens an evaluator that belongs to no project.
pub(super) fn without_project(flags: &PklHost) -> Result<Host, EvalError> {
    Host::without_project(&context(), &options(flags), None)
}

fn options(flags: &PklHost) -> EvalOptions {
    EvalOptions {
        allowed_modules: flags.allowed_modules.clone(),
        allowed_resources: flags.allowed_resources.clone(),
        root_dir: flags.root_dir.clone(),
        working_dir: flags.working_dir.clone(),
        module_path: flags.module_path.clone(),
        property: flags.property.clone(),
        env_var: flags.env_var.clone(),
        cache_dir: flags.cache_dir.clone(),
        ca_certificates: flags.ca_certificates.clone(),
        http_proxy: flags.http_proxy.clone(),
        http_no_proxy: flags.http_no_proxy.clone(),
        http_rewrite: flags.http_rewrite.clone(),
        http_header: flags.http_header.clone(),
        external_module_reader: flags.external_module_reader.clone(),
        external_resource_reader: flags.external_resource_reader.clone(),
        settings: flags.settings.clone(),
        no_cache: flags.no_cache,
        no_mirror: flags.no_mirror,
        verbose: flags.verbose,
        timeout: flags.timeout,
        trace_mode: flags.trace_mode.map(|mode| match mode {
            TraceMode::Compact => pkl_core::host::TraceMode::Compact,
            TraceMode::Pretty => pkl_core::host::TraceMode::Pretty,
        }),
        forma_limits: None,
    }
}
