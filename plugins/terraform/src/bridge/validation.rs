//! The provider's own validation of a declaration, in a process that is not configured and so contacts nothing.

use super::{Bridge, private_files};
use crate::calls::Target;
use crate::declared::CheckedDeclaration;
use crate::failure::Failure;
use crate::provider::Process;
use crate::provider::pool::Key;
use crate::schema::Type;
use crate::secrets::Secrets;
use formwork_model::{Json, Path, TARGET_TYPE};
use formwork_plugin::ValidateRequest;
use std::sync::Arc;

/// The key of that process in the pool. No configuration has this digest.
const UNCONFIGURED: Key = [0; 32];

impl Bridge {
    /// Validates a resource or a data source, or a target's configuration if the type is that of targets.
    pub(super) async fn validation(&self, request: &ValidateRequest) -> Result<(), Failure> {
        let properties = request.properties.expose();
        let secret_paths = &request.secret_paths;
        let directory = self.0.options.directory.clone().unwrap_or_default();
        private_files::check(&self.0.host, &directory, properties)?;
        let mut unknown = Vec::new();
        find_unknown(properties, &Path::root(), &mut unknown);
        let mut secrets = Secrets::of_environment(&self.0.options.environment);
        secrets.add_declared(properties, secret_paths);
        let limit = self.0.options.limits.call();
        if request.resource_type.as_str() == TARGET_TYPE {
            let target = Target::partly_known(self.provider_block()?, properties, &unknown, secrets)?;
            // As in Terraform: an empty configuration relies on variables, which need not be set where code is only checked.
            if target.config.members().all(|(_, setting)| setting.is_empty()) {
                return Ok(());
            }
            return target.validate(&*self.unconfigured().await?, limit).await;
        }
        let kind = self.kind(&request.resource_type)?;
        let declared = CheckedDeclaration::new(&kind, properties, &unknown, secret_paths)?;
        let mut session = self.session_with(kind, self.unconfigured().await?, directory, secrets);
        // As in a plan, an unknown value inside a dynamic one is first taken for a string.
        if !unknown.is_empty()
            && session.kind.value_type.has_dynamic()
            && session.validate(&declared.config.guessing(&Type::String)).await.is_ok()
        {
            return Ok(());
        }
        // The object may have been imported without its write-only values.
        session.validate_existing(&declared.config).await.map(drop)
    }

    /// The provider process that has no configuration, which is started if necessary.
    async fn unconfigured(&self) -> Result<Arc<Process>, Failure> {
        let capabilities = self.0.installed.index.capabilities;
        let limit = self.0.options.limits.call();
        let start = || {
            let launch = self.launch(None);
            async move { Ok(Arc::new(Target::start_process(&launch, capabilities, limit).await?)) }
        };
        self.0.pool.get(UNCONFIGURED, start).await
    }
}

/// Collects the paths of the placeholders that stand for values which are not known yet.
fn find_unknown(value: &Json, at: &Path, found: &mut Vec<Path>) {
    match value {
        Json::String(text) if text == ValidateRequest::UNKNOWN => found.push(at.clone()),
        Json::Array(items) => {
            items.iter().enumerate().for_each(|(index, item)| find_unknown(item, &at.index(index), found));
        }
        Json::Object(members) => {
            members.iter().for_each(|(key, member)| find_unknown(member, &at.key(key.as_str()), found));
        }
        _ => {}
    }
}
