//! Random changes behind our back: each is seen, none is invented, and absorbing them leaves nothing to do.
//!
//! What must be seen is worked out from the cloud's own record, by [`hand::meaning`].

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
    let (forma, applied) = Default::default();
    let mut sequence = Sequence { stage, world, declaration, chance, file, module, forma, applied, tally };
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
    /// What the cloud had after the last apply.
    applied: IndexMap<NativeId, Object>,
    tally: &'s mut Tally,
}

impl Sequence<'_> {
    fn round(&mut self) -> Result<(), Violation> {
        self.meddle()?;
        let expected = self.expected()?;
        if self.chance.happens(400) {
            check_equal("a sync sees every change and no other", &expected, &self.synchronized()?)?;
        }
        check_equal("drift is every change and no other", &expected, &self.drift()?)?;
        if expected.is_empty() || self.chance.happens(150) {
            return Ok(());
        }
        self.tally.seen += expected.len();
        self.check_apply_is_rejected()?;
        if self.chance.happens(800) && self.absorb(&expected)?.is_empty() {
            self.settle()?;
        } else {
            self.apply(true)?;
        }
        check_equal("an apply leaves no drift", &Changes::new(), &self.drift()?)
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
            let resource =
                forma["Resources"].as_array().into_iter().flatten().find(|found| found["Label"] == label);
            if let (Some(resource), Some(applied)) = (resource, self.applied.get(&id)) {
                hand::leave_unwatched(
                    &type_name,
                    &resource["Properties"],
                    &applied.properties,
                    &mut properties,
                );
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

    fn expected(&mut self) -> Result<Changes, Violation> {
        let now = self.objects()?;
        let forma = wire::masked(&self.forma);
        let mut changes = Changes::new();
        for (id, was) in &self.applied {
            let label = was.label.clone().unwrap_or_default();
            let Some(is) = now.get(id) else {
                changes.insert((label, None));
                continue;
            };
            let resource = forma["Resources"]
                .as_array()
                .into_iter()
                .flatten()
                .find(|resource| resource["Label"] == label);
            for (key, declared) in
                resource.and_then(|resource| resource["Properties"].as_object()).into_iter().flatten()
            {
                let [was, is] = [was, is].map(|object| {
                    hand::meaning(key, object.properties.get(key).unwrap_or(&Json::Null), declared)
                });
                if !same(&was, &is) {
                    changes.insert((label.clone(), Some(key.clone())));
                }
            }
            let is_omitted =
                |key: &&str| resource.is_some_and(|found| found["Properties"].get(*key).is_none());
            let appeared = hand::appeared(&is.type_name, &was.properties, &is.properties).filter(is_omitted);
            changes.extend(appeared.map(|key| (label.clone(), Some(key.to_owned()))));
        }
        Ok(changes)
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
        self.applied = self.objects()?;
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

    /// Applies a forma that says all that there is.
    fn settle(&mut self) -> Result<(), Violation> {
        let plan = self.world.plan(&self.forma)?.plan;
        let effects = plan.steps.iter().filter(|step| step.action.has_effect());
        let effects: Vec<_> = effects.map(|step| (&step.label, &step.action, &step.cause)).collect();
        check_equal("absorbing then planning is a no-op", &Vec::new(), &effects)?;
        let before = self.objects()?;
        self.apply(false)?;
        self.tally.settled += 1;
        check_equal("applying what was absorbed changes nothing", &before, &self.applied)
    }
}

fn check_equal<T: PartialEq + Debug>(law: &'static str, expected: &T, found: &T) -> Result<(), Violation> {
    if expected == found { Ok(()) } else { Err(Violation::new(law, format!("{found:?}, not {expected:?}"))) }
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
