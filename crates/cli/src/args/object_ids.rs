//! The arguments that name one object.

use clap::Args;

/// Defines arguments that name an object by place or by a flag.
macro_rules! object_id {
    ($name:ident, $flag:ident, $value:literal, $help:literal) => {
        #[derive(Debug, Args)]
        pub(crate) struct $name {
            #[arg(value_name = $value, help = $help, required_unless_present = stringify!($flag))]
            id: Option<String>,
            #[arg(long, visible_alias = "id", value_name = "ID", help = $help, conflicts_with = "id")]
            $flag: Option<String>,
        }

        impl $name {
            pub(crate) fn get(&self) -> &str {
                self.id.as_deref().or(self.$flag.as_deref()).unwrap_or_default()
            }
        }
    };
}

object_id!(LoginId, login_id, "LOGIN_ID", "The login's id (`login_…`)");
object_id!(ProviderId, provider_id, "PROVIDER_ID", "The identity provider's id or name");
object_id!(RuleId, rule_id, "RULE_ID", "The rule's id or name");
object_id!(FileId, file_id, "FILE_ID", "The file's id (`file_…`)");
object_id!(OperationId, operation_id, "OPERATION_ID", "The operation's id (`form_op_…`)");
object_id!(ProjectId, project_id, "PROJECT_ID", "The tenant's id (`proj_…`)");
object_id!(TokenId, token_id, "TOKEN_ID", "The token's id (`token_…`)");
object_id!(UserId, user_id, "USER_ID", "The user's id or name");
