//! All regions of an account have the same IAM user.

use formwork_rig::{Moto, Project, or_skip};
use std::path::Path;

/// An account, with a target for each of two regions.
struct Account {
    moto: Moto,
    project: Project,
    /// Further settings of the targets.
    settings: &'static str,
}

impl Account {
    fn start(settings: &'static str) -> Option<Self> {
        let moto = or_skip(Moto::start())?;
        let project =
            or_skip(Project::new(Path::new(env!("CARGO_BIN_EXE_formwork")), &["aws"], &moto.variables()))?;
        moto.python("aws('iam').create_user(UserName='deployer')").expect("a user");
        Some(Self { moto, project, settings })
    }

    /// Applies a stack that imports the user at each of these targets.
    fn apply(&self, targets: &[&str]) -> Result<String, String> {
        let user = |target: &&str| {
            format!(
                r#"new user.User {{ label = "in-{target}"; name = "deployer"; target = {target}.res; formwork {{ importId = "deployer" }} }}"#
            )
        };
        let users = targets.iter().map(user).collect::<Vec<_>>().join("\n  ");
        let settings = self.settings;
        let forma = format!(
            r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tfaws/tfaws.pkl"
import "@tfaws/iam/user.pkl"
local settings = new tfaws.Config {{ skipMetadataApiCheck = "true"; {settings} }}
local east = new formae.Target {{ label = "east"; config = (settings) {{ region = "us-east-1" }} }}
local west = new formae.Target {{ label = "west"; config = (settings) {{ region = "eu-west-1" }} }}
forma {{
  new formae.Stack {{ label = "found" }}
  east
  west
  {users}
}}"#
        );
        std::fs::write(self.project.directory().join("main.pkl"), forma).expect("a forma");
        self.project.run("apply main.pkl --yes").map_err(|error| format!("{error:#}"))
    }

    /// How often discovery lists the user.
    fn discovered(&self) -> usize {
        self.project.run("discover --type TFAWS::Iam::User").expect("a scan");
        let listed = self.project.run("inventory resources --query managed:false --json").expect("a list");
        serde_json::from_str::<Vec<serde_json::Value>>(&listed).expect("JSON").len()
    }

    fn has_user(&self) -> bool {
        self.moto.python("print(aws('iam').list_users()['Users'])").expect("a listing").contains("deployer")
    }
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_user_is_discovered_once_and_imported_once_whether_or_not_the_account_is_known() {
    for settings in ["", "skipRequestingAccountId = true; skipCredentialsValidation = true"] {
        let Some(account) = Account::start(settings) else { return };
        account.apply(&[]).unwrap();
        assert_eq!(account.discovered(), 1, "{settings}");

        account.apply(&["west"]).unwrap();
        assert_eq!(account.discovered(), 0, "{settings}");
        let error = account.apply(&["west", "east"]).unwrap_err();
        assert!(error.contains("is owned by stack `found`"), "{error}");

        assert!(account.has_user());
        account.project.run("destroy main.pkl --yes").unwrap();
        assert!(!account.has_user());
    }
}
