//! Random changes behind our back: each is seen, none is invented, and absorbing them leaves nothing to do.
//!
//! What must be seen is worked out from the cloud's own record, by [`hand::meaning`]. A value that the source leaves to the
//! service is drift too, but it stops no apply, and outlasts a forced one.

mod hand;
mod text;

use crate::declared::Declaration;
use crate::generate::{is_anchor, pair};
use crate::pkl::{self, Shuffle, Site};
use crate::stage::Stage;
use crate::world::{Ended, Life, Violation, World, request, told};
use formwork_absorb::{Drifted, Obstacle};
use formwork_control::{
    ApplyForma, DriftFound, PlanChange, PlannedForma, RequestOptions, ResourceDrift, Synchronize,
};
use formwork_core_model::{ErrorCode, Json, NativeId, Path, same};
use formwork_forma::{Editable, Forma, FormaRequest, absorb, evaluate, wire};
use formwork_plugin_fake_cloud::{Object, SERVICE};
use formwork_sim::Chance;
use indexmap::IndexMap;
use pkl_core::ModuleSource;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::PathBuf;
use std::sync::Arc;

/// How often a sequence changes things and answers that.
const ROUNDS: usize = 4;

/// Labels, each with a property that was changed, or with none if the object is gone.
type Changes = BTreeSet<(String, Option<String>)>;

/// What sequences came across.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tally {
    /// Changes that were seen.
    pub seen: usize,
    /// Those that were written into the source.
    pub absorbed: usize,
    /// Those that were rightly not.
    pub refused: usize,
    /// Those that a forced apply rightly left alone.
    pub outlasted: usize,
    /// How often all was absorbed, and the plan had nothing to do.
    pub settled: usize,
}

/// Runs the sequence of a seed.
///
/// # Errors
/// The first law that it breaks, with the forma as it was then.
pub fn drift_sequence(stage: &Stage, seed: u64, tally: &mut Tally) -> Result<(), Violation> {
    let world = World::new(stage)?;
    let declaration = pair(seed).first;
    let mut chance = Chance::new(seed).split();
    let file = world.directory.path().join("main.pkl");
    let site = Site { directory: &world.directory.path().to_string_lossy(), canary: "canary" };
    let text = text::personal(&mut chance, &pkl::text(&declaration, site, Shuffle::Everything(seed)));
    let module = ModuleSource::file(&file).map_err(Violation::stuck)?;
    let (forma, baseline) = Default::default();
    let mut sequence = Sequence { stage, world, declaration, chance, file, module, forma, baseline, tally };
    sequence.save(&text)?;
    sequence.apply(false)?;
    (0..ROUNDS).try_for_each(|_| sequence.round()).map_err(|Violation { law, how }| {
        Violation::new(law, format!("{how}\n{}", std::fs::read_to_string(&sequence.file).unwrap_or_default()))
    })
}

struct Sequence<'s> {
    stage: &'s Stage,
    world: World<'s>,
    /// What was declared at first.
    declaration: Declaration,
    chance: Chance,
    file: PathBuf,
    module: ModuleSource,
    /// What the file declares now.
    forma: Arc<Forma>,
    /// What the cloud had after the last apply, with the earlier values in place of the drift that it left alone.
    baseline: IndexMap<NativeId, Object>,
    tally: &'s mut Tally,
}

impl Sequence<'_> {
    fn round(&mut self) -> Result<(), Violation> {
        self.meddle()?;
        let (reverted, left) = self.expected()?;
        let expected = &reverted | &left;
        if self.chance.happens(400) {
            check_equal("a sync sees every change and no other", &expected, &self.synchronized()?)?;
        }
        check_equal("drift is every change and no other", &expected, &self.drift()?)?;
        if expected.is_empty() || self.chance.happens(150) {
            return Ok(());
        }
        self.tally.seen += expected.len();
        if reverted.is_empty() {
            self.apply_without_effect("a value that is left to the service stops no apply, and stays")?;
            check_equal("drift outlasts an apply that leaves it alone", &expected, &self.drift()?)?;
        } else {
            self.check_apply_is_rejected()?;
        }
        if self.chance.happens(800) && self.absorb(&expected)?.is_empty() {
            self.apply_without_effect("absorbing then applying changes nothing")?;
            self.tally.settled += 1;
            return check_equal("what is absorbed and applied is no drift", &Changes::new(), &self.drift()?);
        }
        self.apply(true)?;
        let (_, left) = self.expected()?;
        self.tally.outlasted += left.len();
        check_equal("a forced apply leaves only the drift that is left to the service", &left, &self.drift()?)
    }

    fn objects(&mut self) -> Result<IndexMap<NativeId, Object>, Violation> {
        let mut objects = self.world.look()?.0.objects.clone();
        objects.sort_by(|_, left, _, right| left.label.cmp(&right.label));
        Ok(objects)
    }

    /// Respells all objects, changes some and deletes a few.
    fn meddle(&mut self) -> Result<(), Violation> {
        let forma = wire::masked(&self.forma);
        for (id, Object { type_name, mut properties, label, .. }) in self.objects()? {
            let label = label.unwrap_or_default();
            if self.is_unneeded(&label) && self.chance.happens(50) {
                self.world.cloud.remove(&id).map_err(Violation::stuck)?;
                continue;
            }
            while self.chance.happens(if type_name == SERVICE { 750 } else { 250 }) {
                hand::change(&mut self.chance, &type_name, &mut properties);
            }
            if let (Some(declared), Some(applied)) = (declared_in(&forma, &label), self.baseline.get(&id)) {
                hand::leave_unwatched(&type_name, declared, &applied.properties, &mut properties);
            }
            hand::respell(&mut self.chance, &mut properties);
            self.world.cloud.rewrite(&id, |there| *there = properties).map_err(Violation::stuck)?;
        }
        Ok(())
    }

    /// Whether a provider would let an object be deleted.
    fn is_unneeded(&self, label: &str) -> bool {
        let needed = self.declaration.resources.iter().flat_map(|resource| {
            let behind = resource.service.as_ref().and_then(|service| service.behind);
            resource.needs().into_iter().chain(behind).chain(is_anchor(resource.key).then_some(resource.key))
        });
        needed.into_iter().all(|key| key.label() != label)
    }

    /// The changes that a plan would revert, and those that it would leave alone.
    fn expected(&mut self) -> Result<(Changes, Changes), Violation> {
        let now = self.objects()?;
        let forma = wire::masked(&self.forma);
        let mut changes = Changes::new();
        let mut left = Changes::new();
        for (id, was) in &self.baseline {
            let label = was.label.clone().unwrap_or_default();
            let Some(is) = now.get(id) else {
                changes.insert((label, None));
                continue;
            };
            let Some(properties) = declared_in(&forma, &label) else { continue };
            for (key, declared) in properties.as_object().into_iter().flatten() {
                let [was, is] = [was, is].map(|object| {
                    hand::meaning(key, object.properties.get(key).unwrap_or(&Json::Null), declared)
                });
                if !same(&was, &is) {
                    changes.insert((label.clone(), Some(key.clone())));
                }
            }
            let is_omitted = |key: &&str| properties.get(*key).is_none();
            let appeared = hand::appeared(&is.type_name, &was.properties, &is.properties).filter(is_omitted);
            changes.extend(appeared.map(|key| (label.clone(), Some(key.to_owned()))));
            for path in hand::left_to_service(properties, &was.properties, &is.properties) {
                // A change of a property stands for all that is in it.
                if !changes.contains(&(label.clone(), Some(hand::property(path).to_owned()))) {
                    left.insert((label.clone(), Some(path.to_owned())));
                }
            }
        }
        Ok((changes, left))
    }

    fn drift(&self) -> Result<Changes, Violation> {
        let Life { runtime, control, principal } = self.world.alive()?;
        let found =
            runtime.block_on(control.drift_reports.project(principal, None)).map_err(Violation::stuck)?;
        Ok(found.stacks.iter().flat_map(|stack| &stack.resources).flat_map(changes_of).collect())
    }

    fn synchronized(&self) -> Result<Changes, Violation> {
        let Life { runtime, control, principal } = self.world.alive()?;
        let seen = runtime.block_on(control.sync.synchronize(principal, &Synchronize::default()));
        Ok(seen.map_err(Violation::stuck)?.drifted.iter().flat_map(|(_, drift)| changes_of(drift)).collect())
    }

    fn check_apply_is_rejected(&self) -> Result<(), Violation> {
        let Life { runtime, control, principal } = self.world.alive()?;
        let refused = runtime.block_on(control.formae.apply(principal, request(&self.forma))).err();
        check_equal(
            "drift is not overwritten unasked",
            &Some(ErrorCode::Drifted),
            &refused.map(|error| error.code),
        )
    }

    fn apply(&mut self, force: bool) -> Result<(), Violation> {
        const LAW: &str = "what is absorbed or forced can be applied";
        let before = self.objects()?;
        let Life { runtime, control, principal } = self.world.alive()?;
        let begun = runtime.block_on(control.formae.apply(
            principal,
            ApplyForma {
                options: RequestOptions { force, ..RequestOptions::default() },
                ..request(&self.forma)
            },
        ));
        if let Some(operation) = begun.map_err(|error| Violation::new(LAW, told(&error)))?.operation
            && let Ended::Badly(why) = runtime.block_on(self.world.ended(&operation))?
        {
            return Err(Violation::new(LAW, why));
        }
        self.move_baseline(&before)
    }

    /// Moves the baseline to the result of an apply, except for the changed values that the apply must leave alone. `before` is
    /// what it has found.
    fn move_baseline(&mut self, before: &IndexMap<NativeId, Object>) -> Result<(), Violation> {
        let forma = wire::masked(&self.forma);
        let mut after = self.objects()?;
        for (id, object) in &mut after {
            let (Some(was), Some(found)) = (self.baseline.get(id), before.get(id)) else { continue };
            let label = object.label.clone().unwrap_or_default();
            let Some(declared) = declared_in(&forma, &label) else { continue };
            for path in hand::left_to_service(declared, &was.properties, &found.properties) {
                let [old, new] = [found, &*object].map(|state| hand::service_value(&state.properties, path));
                // The source has absorbed the removal of a value, or the plan removes the settings that hold a size.
                let name = hand::property(path);
                let is_removed = !found.properties.contains_key(name)
                    || name == "settings" && !object.properties.contains_key(name);
                if !is_removed {
                    check_equal("no apply resets a value that is left to the service", &old, &new)?;
                    hand::copy_service_value(&was.properties, path, &mut object.properties);
                }
            }
        }
        self.baseline = after;
        Ok(())
    }

    fn request(&self) -> FormaRequest<'_> {
        FormaRequest {
            module: &self.module,
            base: None,
            project: &self.world.project,
            drawn: None,
            expander: None,
        }
    }

    fn save(&mut self, text: &str) -> Result<(), Violation> {
        std::fs::write(&self.file, text).map_err(Violation::stuck)?;
        self.forma = Arc::new(evaluate(&self.stage.evaluator, &self.request()).map_err(Violation::stuck)?.0);
        Ok(())
    }

    /// Absorbs all that can be; answers what can't.
    fn absorb(&mut self, changes: &Changes) -> Result<Changes, Violation> {
        let (left, meant): (Changes, Changes) =
            changes.iter().cloned().partition(|change| self.is_reference(change));
        let drifted = drifted(&self.world.plan(&self.forma)?);
        let Stage { evaluator, drafts, .. } = self.stage;
        let editable = Editable { forma: &self.forma, request: self.request(), evaluator, drafts };
        let absorbed = absorb(editable, &drifted, &|_| Ok(())).map_err(Violation::stuck)?;
        let is_wrong = |obstacle: &Obstacle| *obstacle != Obstacle::Reference;
        if let Some(outcome) = absorbed
            .outcomes
            .iter()
            .find(|outcome| outcome.refusal.as_ref().is_some_and(|refusal| is_wrong(&refusal.obstacle)))
        {
            return Err(Violation::new("what is written as data is absorbed", format!("{outcome:?}")));
        }
        for file in &absorbed.files {
            self.save(&file.after)?;
            let [before, after] = [&file.before, &file.after].map(|text| {
                (text::apart_from(text, &meant), text.matches('\n').count() == text.matches("\r\n").count())
            });
            check_equal("all other bytes stay", &before, &after)?;
        }
        let remaining = self.world.plan(&self.forma)?.drift.iter().flat_map(changes_of).collect();
        check_equal("only references remain", &left, &remaining)?;
        self.tally.absorbed += meant.len();
        self.tally.refused += left.len();
        Ok(left)
    }

    fn is_reference(&self, change: &(String, Option<String>)) -> bool {
        let (label, property) = change;
        let resource = self.forma.resources.iter().find(|resource| resource.label.as_str() == label);
        let declared = resource
            .zip(property.as_ref())
            .and_then(|(resource, name)| resource.properties.at(&Path::of([name])));
        declared.is_some_and(|value| value.as_plain().is_none())
    }

    /// Applies a forma that asks for no change of an object.
    fn apply_without_effect(&mut self, law: &'static str) -> Result<(), Violation> {
        let plan = self.world.plan(&self.forma)?.plan;
        let effects = plan.steps.iter().filter(|step| step.action.has_effect());
        let effects: Vec<_> = effects.map(|step| (&step.label, &step.action, &step.cause)).collect();
        check_equal(law, &Vec::new(), &effects)?;
        let before = self.objects()?;
        self.apply(false)?;
        check_equal(law, &before, &self.objects()?)
    }
}

fn check_equal<T: PartialEq + Debug>(law: &'static str, expected: &T, found: &T) -> Result<(), Violation> {
    if expected == found { Ok(()) } else { Err(Violation::new(law, format!("{found:?}, not {expected:?}"))) }
}

/// The properties that a forma declares under a label.
fn declared_in<'f>(forma: &'f Json, label: &str) -> Option<&'f Json> {
    let resource = forma["Resources"].as_array()?.iter().find(|resource| resource["Label"] == label)?;
    Some(&resource["Properties"])
}

fn changes_of(drift: &ResourceDrift) -> Changes {
    let properties = match &drift.found {
        DriftFound::Changed(changes) => changes.iter().map(|change| Some(change.path.to_string())).collect(),
        DriftFound::Gone => vec![None],
        DriftFound::Unreadable(why) => vec![Some(why.clone())],
    };
    properties.into_iter().map(|property| (drift.logical_id.clone(), property)).collect()
}

fn drifted(planned: &PlannedForma) -> Vec<Drifted> {
    let resource = |change: &PlanChange| {
        let stack = planned.plan.stacks.iter().find(|stack| stack.id == change.stack);
        Some(Drifted {
            stack: stack.map(|stack| stack.key.name.to_string()),
            label: change.logical_id.clone(),
            type_name: change.resource_type.to_string(),
            declared: change.diff.clone()?.desired,
            drift: change.drift.clone()?,
        })
    };
    planned.changes.iter().filter_map(resource).collect()
}
