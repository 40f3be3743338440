//! Every check applies to every command that plans a desired state, unless a named choice switches it off.
//!
//! Each command changes the resource `key` of the stack `a`. The check's obstacle appears while the command reads `key`.

use crate::Paused;
use crate::effects::with;
use crate::generators::{add_generator, generated, rollback_to, rotation, stack, things};
use crate::world::{World, open_over, rule_engine};
use formwork_control::{
    ApplyForma, ControlError, DestroyForma, DestroySelector, EnvironmentName, OutsideTypes, Principal,
    RequestOptions, RestoreStatus, RollBack, Rotate,
};
use formwork_core_model::{Json, Mode, NativeId, OperationErrorCode, OperationId, Secret};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Command {
    Apply,
    RollBack,
    Restore,
    Rotate,
    Reconcile,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Check {
    /// It stands for the guards that no choice switches off.
    Rule,
    PluginValidates,
    Drift,
    Cascade,
    OtherEnvironmentsStack,
    OtherEnvironmentsTarget,
    /// A declaration that was rebuilt from a row undoes no apply that came between.
    SourceRowsCurrent,
    SafeguardStays,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Cell {
    Applies,
    /// This field of `PlanOptions` switches it off.
    Off(&'static str),
    /// The command sends only the present declarations, which were validated when they were applied.
    NothingNew,
}

use Cell::{Applies, NothingNew, Off};

const COMMANDS: [Command; 5] =
    [Command::Apply, Command::RollBack, Command::Restore, Command::Rotate, Command::Reconcile];

const DRIFT: Cell = Off("stops_for_drift");
const DEPENDENTS: Cell = Off("dependents");
const ENVIRONMENTS: Cell = Off("checks_environments");
const SAFEGUARDS: Cell = Off("keeps_safeguards");

#[rustfmt::skip]
const TABLE: [(Check, [Cell; 5]); 8] = [
    //                                apply       rollback restore       rotate      reconcile
    (Check::Rule,                    [Applies,    Applies, Applies,      Applies,    Applies]),
    (Check::PluginValidates,         [Applies,    Applies, Applies,      NothingNew, NothingNew]),
    (Check::Drift,                   [Applies,    Applies, DRIFT,        Applies,    DRIFT]),
    (Check::Cascade,                 [Applies,    Applies, DEPENDENTS,   DEPENDENTS, Applies]),
    (Check::OtherEnvironmentsStack,  [Applies,    Applies, ENVIRONMENTS, Applies,    ENVIRONMENTS]),
    (Check::OtherEnvironmentsTarget, [Applies,    Applies, ENVIRONMENTS, Applies,    ENVIRONMENTS]),
    (Check::SourceRowsCurrent,       [Applies,    Applies, Applies,      Applies,    Applies]),
    (Check::SafeguardStays,          [SAFEGUARDS, Applies, Applies,      Applies,    Applies]),
];

#[tokio::test(start_paused = true)]
async fn each_check_applies_to_each_command_unless_a_choice_switches_it_off() {
    let choices = include_str!("../../../commands/src/planning/options.rs");
    let mut wrong = Vec::new();
    for (check, cells) in TABLE {
        for (command, cell) in COMMANDS.into_iter().zip(cells) {
            if let Off(choice) = cell {
                assert!(choices.contains(&format!(" {choice}: ")), "there is no choice `{choice}`");
            }
            let case = Case::new(check, command).await;
            let outcome = Box::pin(case.run()).await;
            let is_right = if cell == Applies {
                case.has_applied(&outcome).await
            } else {
                !case.has_applied(&outcome).await && case.has_run(&outcome)
            };
            if !is_right {
                wrong.push(format!("{check:?} in {command:?} is not {cell:?}: {outcome}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

#[tokio::test(start_paused = true)]
async fn a_cascade_of_several_rounds_keeps_an_edit_that_was_applied_between_them() {
    let case = Case::new(Check::SourceRowsCurrent, Command::Apply).await;
    // `far` is replaced with `key`, and only then does `leaf` follow.
    let other = |value: &str| {
        let far = with(with(key_reference(), "/$label", json!("far")), "/$stack", json!("b"));
        let declared = stack("b", &[("far", json!(value)), ("leaf", far)]);
        case.request(with(declared, "/Resources/0/Properties/fixed", key_reference()))
    };
    case.finish(other("first")).await.unwrap();
    let provider = &case.world.provider;
    provider.next(Operation::Read, "far", How::Gate);
    let edit = async {
        provider.saw(Operation::Read, "far").await;
        case.finish(other("edited")).await.unwrap();
        provider.open_gate();
    };

    let (applied, ()) = tokio::join!(case.finish(case.request(case.version(3))), edit);

    applied.unwrap();
    let far = &provider.objects()[&NativeId::from("far")];
    assert_eq!((&far["fixed"], &far["value"]), (&json!("the key, version 3"), &json!("edited")));
}

/// One cell of the table.
struct Case {
    check: Check,
    command: Command,
    world: World,
    /// The operation that applied the first version.
    first: OperationId,
}

/// A reference to the create-only property of `key`.
fn key_reference() -> Json {
    json!({ "$res": true, "$label": "key", "$type": "MEM::Test::Thing", "$stack": "a", "$property": "fixed" })
}

fn in_environment(name: &str) -> RequestOptions {
    RequestOptions { environment: Some(EnvironmentName::new(name).unwrap()), ..RequestOptions::default() }
}

impl Check {
    /// The property of `key` that commands change. A change of `fixed` replaces it, and so reaches its dependents.
    fn property(self) -> &'static str {
        match self {
            Self::Rule | Self::PluginValidates | Self::Drift | Self::SafeguardStays => "note",
            _ => "fixed",
        }
    }
}

impl Case {
    /// A world in which the versions 1 and 2 of the stack have been applied.
    async fn new(check: Check, command: Command) -> Self {
        let clock = Arc::new(Paused(Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let (provider, plugins) = things();
        let outside = OutsideTypes { plugins, rules: Some(rule_engine()), ..OutsideTypes::default() };
        let (control, _, project) = open_over("things", store, clock, outside).await;
        // A restore looks its caller up again.
        let token = Secret::new("sk_admin".to_owned());
        control.tokens.admin_token(&token, "here").await.unwrap();
        let admin = control.authentication.authenticate(&token).await.unwrap();
        let admin = Principal { default_project: Some(project.clone()), ..admin };
        let world = World { control, admin, project, provider };
        let mut case = Self { check, command, world, first: "".into() };
        case.first = case.finish(case.request(case.version(1))).await.unwrap();
        case.finish(case.request(case.version(2))).await.unwrap();
        case
    }

    /// The stack `a`, in which `key` and `user` have the password, and `user` refers to `key`.
    fn version(&self, number: u32) -> Json {
        let mut declared = stack("a", &[("key", generated()), ("user", generated())]);
        declared["Stacks"][0]["Policies"] = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 60 }]);
        let key = &mut declared["Resources"][0];
        key["Properties"]["note"] = "the key".into();
        key["Properties"]["fixed"] = "the key".into();
        key["Properties"][self.check.property()] = format!("the key, version {number}").into();
        let protected_version = if self.command == Command::Restore { 3 } else { 2 };
        if self.check == Check::SafeguardStays && number == protected_version {
            key["Protect"] = true.into();
        }
        add_generator(with(declared, "/Resources/1/Properties/note", key_reference()), &json!({}))
    }

    fn options(&self) -> RequestOptions {
        RequestOptions { cascade: self.check != Check::Cascade, ..in_environment("dev") }
    }

    fn request(&self, declared: Json) -> ApplyForma {
        ApplyForma { options: self.options(), ..self.world.request(declared) }
    }

    /// Applies a forma that changes something, and waits for its success.
    async fn finish(&self, request: ApplyForma) -> Result<OperationId, ControlError> {
        let applied = self.world.control.formae.apply(&self.world.admin, request).await?;
        let operation = applied.operation.unwrap();
        self.world.succeeds(&operation).await;
        Ok(operation)
    }

    fn edit_key(&self, property: &str) {
        self.world.cloud().objects.get_mut(&NativeId::from("key")).unwrap()[property] = "by hand".into();
    }

    /// Runs the command with its obstacle, and returns the text of its error or report.
    async fn run(&self) -> String {
        let provider = &self.world.provider;
        let failed = match self.command {
            Command::Restore => Some(self.start_failing_apply().await),
            _ => None,
        };
        if self.command == Command::Reconcile {
            self.edit_key(self.check.property());
        }
        let reads = || {
            let calls = provider.received();
            calls.iter().filter(|call| call.operation == Operation::Read && call.label == "key").count()
        };
        let earlier_reads = reads();
        provider.next(Operation::Read, "key", How::Gate);
        let obstruct = async {
            while reads() == earlier_reads {
                sleep(Duration::from_millis(100)).await;
            }
            Box::pin(self.add_obstacle()).await;
            provider.open_gate();
        };
        let both = async { tokio::join!(Box::pin(self.run_command(failed)), obstruct) };
        let (outcome, ()) = timeout(Duration::from_secs(600), both).await.expect("`key` is read");
        format!("{outcome:?}")
    }

    /// Starts to apply version 3. Returns once `key` has changed, and only a slow create keeps the apply from failing.
    async fn start_failing_apply(&self) -> OperationId {
        let World { control, admin, provider, .. } = &self.world;
        let mut declared = self.version(3);
        let more = stack("a", &[("slow", key_reference()), ("bad", key_reference())])["Resources"].take();
        declared["Resources"].as_array_mut().unwrap().extend(more.as_array().unwrap().clone());
        provider.next(Operation::Create, "slow", How::Slow(Duration::from_secs(5)));
        provider.next(
            Operation::Create,
            "bad",
            How::Refuse(OperationErrorCode::InvalidRequest, "no".to_owned()),
        );
        let mut request = self.request(declared);
        request.options.restores = true;
        let operation = control.formae.apply(admin, request).await.unwrap().operation.unwrap();
        provider.saw(Operation::Create, "slow").await;
        operation
    }

    /// Runs the command to its end. A restore returns its report.
    async fn run_command(&self, failed: Option<OperationId>) -> Result<String, ControlError> {
        let World { control, admin, .. } = &self.world;
        let formae = &control.formae;
        let operation = match self.command {
            // A patch takes the `value` of `user` from its row.
            Command::Apply if self.check == Check::SourceRowsCurrent => {
                let mut declared = self.version(3);
                declared["Resources"][1]["Properties"].as_object_mut().unwrap().shift_remove("value");
                formae
                    .apply(admin, ApplyForma { mode: Mode::Patch, ..self.request(declared) })
                    .await?
                    .operation
            }
            Command::Apply => formae.apply(admin, self.request(self.version(3))).await?.operation,
            Command::RollBack => {
                let exclude = vec!["user".to_owned()];
                let request =
                    RollBack { exclude, options: self.options(), ..rollback_to(self.first.clone()) };
                formae.roll_back(admin, &request).await?.operation
            }
            Command::Rotate => {
                formae.rotate(admin, &Rotate { options: self.options(), ..rotation() }).await?.operation
            }
            Command::Reconcile => control.stack_policies.reconcile(admin, None, "a").await?,
            Command::Restore => loop {
                match control.instance.restore_report(failed.as_ref().unwrap()).await? {
                    Some(report)
                        if !matches!(report.status, RestoreStatus::Pending | RestoreStatus::Running) =>
                    {
                        return Ok(format!("{report:?}"));
                    }
                    _ => sleep(Duration::from_millis(100)).await,
                }
            },
        };
        let operation = operation.expect("it changes `key`");
        control.operations.wait(&operation).await?;
        let record = control.operations.record(admin, &operation).await?;
        Ok(format!("{:?} {:?}", record.status, record.failure))
    }

    /// Puts the check's obstacle in the command's way.
    async fn add_obstacle(&self) {
        let World { control, admin, .. } = &self.world;
        let other =
            with(stack("b", &[("far", generated())]), "/Resources/0/Properties/note", key_reference());
        let in_prod =
            |declared| ApplyForma { options: in_environment("prod"), ..self.world.request(declared) };
        match self.check {
            Check::Rule => {
                control.rules.store(admin, None, "keys", "the key".to_owned()).await.unwrap();
            }
            Check::PluginValidates => self.world.cloud().problem = Some("it is not valid"),
            Check::Drift => self.edit_key("note"),
            Check::Cascade => drop(self.finish(self.request(other)).await.unwrap()),
            Check::OtherEnvironmentsStack => drop(self.finish(in_prod(other)).await.unwrap()),
            Check::OtherEnvironmentsTarget => {
                let mut declared =
                    with(stack("b", &[("far", json!("plain"))]), "/Resources/0/Target", json!("there"));
                let in_place = json!({ "CreateOnly": false });
                declared["Targets"] = json!([{
                    "Label": "there", "Namespace": "MEM", "Config": { "User": key_reference(), "Password": generated() },
                    "ConfigSchema": { "Hints": { "User": in_place, "Password": in_place } },
                }]);
                self.finish(in_prod(declared)).await.unwrap();
            }
            Check::SourceRowsCurrent => {
                let edited = with(self.version(2), "/Resources/1/Properties/value", json!("edited"));
                let patch = with(edited.clone(), "/Resources", json!([edited["Resources"][1]]));
                let applied = self.finish(ApplyForma { mode: Mode::Patch, ..self.request(patch) }).await;
                assert_eq!(applied.is_err(), self.command == Command::Restore, "{applied:?}");
            }
            Check::SafeguardStays => {}
        }
    }

    /// Whether the command has run as it does without the check.
    fn has_run(&self, outcome: &str) -> bool {
        match (self.command, self.check) {
            (Command::Restore, _) => outcome.contains(r#"label: \"key\""#),
            // Another stack or a target is outside a policy's scope in any case.
            (Command::Reconcile, Check::OtherEnvironmentsStack | Check::OtherEnvironmentsTarget) => {
                outcome.contains("StillReferenced")
            }
            _ => outcome.contains("Succeeded"),
        }
    }

    /// Whether the check has had its effect.
    async fn has_applied(&self, outcome: &str) -> bool {
        match self.check {
            Check::Rule => outcome.contains("forbidden"),
            Check::PluginValidates => outcome.contains("it is not valid"),
            Check::Drift => outcome.contains("Drifted"),
            Check::Cascade => outcome.contains("StillReferenced"),
            Check::OtherEnvironmentsStack => {
                outcome.contains("The stack `b` belongs to the environment `prod`")
            }
            Check::OtherEnvironmentsTarget => outcome.contains("The plan changes the target `there`"),
            Check::SourceRowsCurrent => {
                // A restore that is owed keeps other applies out.
                self.command == Command::Restore
                    || self.world.cloud().objects[&NativeId::from("user")]["value"] == "edited"
            }
            Check::SafeguardStays => {
                let what = DestroySelector::Stack("a".to_owned());
                let request =
                    DestroyForma { project_id: None, what, simulate: true, options: self.options() };
                let destroyed = self.world.control.formae.destroy(&self.world.admin, &request).await;
                destroyed.is_err_and(|error| format!("{error:?}").contains("ProtectedResource"))
            }
        }
    }
}
