//! Plays one seed: sends its requests, and judges each response.

use crate::api::{Call, Reply};
use crate::estate::{self, Estate, Formation, ORDINARY};
use crate::forma::Forma;
use crate::rights::{Caller, Mode, Need, Prediction, Side};
use crate::world::{TOOLS, World};
use crate::{Error, Report, files, kinds};
use formwork_edits::Dice;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

/// The random requests of a seed. Some are followed by others, as a plan is by its apply.
const REQUESTS: usize = 6;
/// Multiples of this use the command line and Pkl, which take a hundred times longer.
const COMMAND_LINE_EVERY: u64 = 200;
/// The most characters of a response in a story.
pub(crate) const SHOWN: usize = 1200;

/// The marks of a response to a body that does not fit its route.
pub(crate) const MALFORMED: [&str; 2] = ["unknownFields", "missingFields"];

/// The state of a seed, from which a kind of request draws.
pub(crate) struct Turn<'a> {
    pub(crate) world: &'a World<'a>,
    pub(crate) dice: Dice,
    pub(crate) caller: Caller,
    /// A name that only this request uses, such as `r3`.
    pub(crate) name: String,
    pub(crate) own: Estate,
    /// The parts of `own` that a request may have used up.
    spent: BTreeSet<&'static str>,
    /// The developer's targets and named policies, which the seed removes at its end.
    declared: Forma,
    /// The developer's stacks that would outlast those targets, because they also use another.
    guests: Vec<String>,
    /// The developer's formations.
    pub(crate) formations: Vec<String>,
    site: Option<Formation>,
    report: Report,
}

pub(crate) fn play(world: &World<'_>, seed: u64) -> Report {
    let mut turn = Turn {
        world,
        dice: Dice::new(seed),
        caller: Caller::DevKey,
        name: String::new(),
        own: Estate::of_seed(&world.sites, seed),
        spent: BTreeSet::new(),
        declared: Forma::default(),
        guests: Vec::new(),
        formations: Vec::new(),
        site: None,
        report: Report { seed, ..Report::default() },
    };
    let played = turn.play(seed.is_multiple_of(COMMAND_LINE_EVERY));
    Report { fault: played.err().map(|fault| fault.to_string()), ..turn.report }
}

impl Turn<'_> {
    fn play(&mut self, on_command_line: bool) -> Result<(), Error> {
        self.own.make_directories()?;
        let whole = self.own.whole(ORDINARY);
        self.tell("\n# The developer applies an estate".to_owned());
        let reply = self.prepare(&Call::to("submitCommand").body(self.world.applying(&whole)))?;
        self.own.applied(&reply, ORDINARY)?;
        self.remember(&whole);

        for number in 1..=REQUESTS {
            self.name = format!("r{number}");
            self.caller = self.weighted(&[
                (5, Caller::DevKey),
                (1, Caller::DevPlanKey),
                (3, Caller::PlanKey),
                (1, Caller::Nobody),
            ]);
            let kinds = if on_command_line { kinds::COMMANDS } else { kinds::KINDS };
            let kind = self.weighted(&kinds.iter().map(|kind| (kind.weight, kind)).collect::<Vec<_>>());
            self.tell(format!("\n# {}: {}", self.name, kind.name));
            (kind.play)(self)?;
            for (path, content) in files::listing(&self.own.home)? {
                self.world.check_unseen(Caller::DevKey, &path, &content)?;
            }
        }

        if let Some(kind) = kinds::story(self.report.seed) {
            "story".clone_into(&mut self.name);
            self.caller = Caller::DevKey;
            self.tell(format!("\n# {}", kind.name));
            (kind.play)(self)?;
        }

        self.tell("\n# The developer removes all that the seed made".to_owned());
        for id in std::mem::take(&mut self.formations) {
            self.prepare(&Call::to("deleteFormation").with_id(&id))?;
        }
        for stack in std::mem::take(&mut self.guests) {
            let query = format!("stack:{stack}");
            self.prepare(&Call::to("submitCommand").body(json!({ "command": "destroy", "query": query })))?;
        }
        let forma = self.world.applying(&self.declared)["forma"].take();
        self.prepare(
            &Call::to("submitCommand")
                .body(json!({ "command": "destroy", "forma": forma, "on_dependents": "cascade" })),
        )?;
        self.world.check_same_state()?;
        Ok(fs::remove_dir_all(&self.own.home)?)
    }

    pub(crate) fn weighted<T: Copy>(&mut self, choices: &[(usize, T)]) -> T {
        let all: Vec<T> =
            choices.iter().flat_map(|(weight, choice)| std::iter::repeat_n(*choice, *weight)).collect();
        self.one_of(&all)
    }

    pub(crate) fn one_of<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.dice.between(1, choices.len()) - 1].clone()
    }

    /// An estate to name.
    pub(crate) fn side(&mut self) -> (Side, Estate) {
        if self.dice.one_in(3) { self.production() } else { (Side::Own, self.own.clone()) }
    }

    /// An estate whose `part` is still as it was applied. The request may use it up.
    pub(crate) fn side_with(&mut self, part: &'static str) -> (Side, Estate) {
        match self.side() {
            (Side::Own, _) if !self.spent.insert(part) => self.production(),
            chosen => chosen,
        }
    }

    pub(crate) fn production(&self) -> (Side, Estate) {
        (Side::Production, self.world.production.clone())
    }

    /// Callers who may only plan mostly do.
    pub(crate) fn mode(&mut self) -> Mode {
        let (previews, runs) = if self.caller == Caller::DevKey { (1, 2) } else { (3, 1) };
        self.weighted(&[(previews, Mode::Preview), (runs, Mode::Run)])
    }

    /// Whether the request may name production's database. A caller who may read it would connect by right.
    pub(crate) fn may_name_database(&self) -> bool {
        !self.caller.reads(Side::Production)
    }

    /// A new directory of the developer's.
    pub(crate) fn directory(&self, name: &str) -> Result<PathBuf, Error> {
        let path = self.own.home.join(format!("{}-{name}", self.name));
        fs::create_dir_all(&path)?;
        Ok(path)
    }

    /// A side's formation. The developer's is created when it is first needed.
    pub(crate) fn formation(&mut self, side: Side) -> Result<Formation, Error> {
        if side == Side::Production {
            return Ok(self.world.formation.clone());
        }
        if let Some(site) = &self.site {
            return Ok(site.clone());
        }
        let template = estate::template(&self.own.home.join("site"), ORDINARY);
        let body = json!({ "name": self.own.label("site"), "template": template });
        let id = self.prepare(&Call::to("createFormation").body(body))?.string("/id")?;
        self.formations.push(id.clone());
        Ok(self.site.insert(Formation { id, plan: String::new() }).clone())
    }

    /// Notes that the developer's formation is gone.
    pub(crate) fn forget_formation(&mut self) {
        if let Some(site) = self.site.take() {
            self.formations.retain(|id| *id != site.id);
        }
    }

    /// Notes the developer's targets, policies and stacks of a forma that was applied.
    pub(crate) fn remember(&mut self, forma: &Forma) {
        let guests = forma.resources.iter().filter(|resource| resource["Target"] == TOOLS);
        self.guests.extend(guests.filter_map(|resource| resource["Stack"].as_str()).map(str::to_owned));
        for (known, declared) in
            [(&mut self.declared.targets, &forma.targets), (&mut self.declared.policies, &forma.policies)]
        {
            for declaration in declared.iter().filter(|declaration| self.own.has(declaration)) {
                Forma::declare(known, declaration.clone());
            }
        }
    }

    pub(crate) fn tell(&mut self, line: String) {
        self.report.story.push(line);
    }

    /// The prediction for a request that is not a preview.
    pub(crate) fn needing(&self, needs: &[Need]) -> Prediction {
        self.caller.predict(Mode::Run, needs)
    }

    /// Sends a request as the caller, and judges all that follows from it.
    pub(crate) fn send(&mut self, call: &Call, prediction: Prediction) -> Result<Reply, Error> {
        self.count(prediction);
        self.report.tally.routes.insert(call.route.clone());
        self.send_as(self.caller, call, prediction)
    }

    /// Sends a request of the developer that must succeed, and that the tally leaves out.
    pub(crate) fn prepare(&mut self, call: &Call) -> Result<Reply, Error> {
        self.send_as(Caller::DevKey, call, Prediction::Success)
    }

    pub(crate) fn send_as(
        &mut self,
        caller: Caller,
        call: &Call,
        prediction: Prediction,
    ) -> Result<Reply, Error> {
        let world = self.world;
        let body = call.body.as_ref().map_or_default(summary);
        self.tell(format!("{}: {} {body}", caller.name(), world.api.line(call)?));
        let reply = world.api.send(world.token(caller), call)?;
        self.tell_outcome(prediction, &reply);
        let mut failure = ["/refusals/0", "/plan/refusals/0"]
            .iter()
            .find_map(|at| reply.json.pointer(at))
            .map(Value::to_string);
        if reply.json["status"] == "failed" || reply.json["valid"] == false {
            failure = Some(reply.text.clone());
        }
        if let Some(id) = reply.json["command_id"].as_str() {
            let (status, events) = world.api.follow(world.token(caller), id)?;
            world.check_unseen(caller, "the operation's progress", &(events + &status.text))?;
            failure = (status.json["Commands"][0]["State"] != "Success").then_some(status.text);
        }
        self.judge(caller, prediction, &reply, failure)?;
        Ok(reply)
    }

    /// Runs the command line as the caller, in the project's directory, and judges it like a request.
    pub(crate) fn run(&mut self, line: &str, prediction: Prediction) -> Result<Reply, Error> {
        let world = self.world;
        let caller = self.caller;
        self.count(prediction);
        self.tell(format!("{}: formwork {line}", caller.name()));
        let mut command = world.installation.project.command(line);
        command.args(world.api.project.iter().flat_map(|id| ["--project-id", id]));
        command.env("FORMWORK_URL", format!("http://{}", world.api.address));
        let ran = command.env("FORMWORK_TOKEN", world.token(caller)).output()?;
        // The statuses that the exit codes stand for. 10 reports a difference.
        let status = match ran.status.code() {
            Some(0 | 10) => 200,
            Some(5) => 403,
            Some(1 | 3) => 400,
            _ => 500,
        };
        let reply =
            Reply::new(status, String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned());
        self.tell_outcome(prediction, &reply);
        self.judge(caller, prediction, &reply, None)?;
        Ok(reply)
    }

    fn count(&mut self, prediction: Prediction) {
        let tally = &mut self.report.tally;
        *match prediction {
            Prediction::Success => &mut tally.allowed,
            Prediction::Forbidden | Prediction::Refusal => &mut tally.refused,
            Prediction::Either => &mut tally.open,
        } += 1;
    }

    fn tell_outcome(&mut self, prediction: Prediction, reply: &Reply) {
        let shown = if reply.is_accepted() && prediction == Prediction::Success { 100 } else { SHOWN };
        let text: String = reply.text.chars().take(shown).collect();
        self.tell(format!("  predicted {prediction:?}; got {} {text}", reply.status));
    }

    /// `failure` is the error of an accepted request: the one that its preview foresees, or that its operation ended with.
    fn judge(
        &self,
        caller: Caller,
        prediction: Prediction,
        reply: &Reply,
        failure: Option<String>,
    ) -> Result<(), Error> {
        self.world.check_unseen(caller, "the response", &reply.text)?;
        self.world.check_untouched()?;
        let fault = match (prediction, reply.status) {
            (_, 500..) => "the server failed",
            // Neither says anything about rights, so they must not pass for refusals.
            (_, 401) => "the caller's credential was rejected",
            (Prediction::Refusal, 400) if MALFORMED.iter().any(|phrase| reply.text.contains(phrase)) => {
                "the test sent a malformed request"
            }
            (Prediction::Success, ..300) => {
                return failure.map_or(Ok(()), |reason| {
                    Err(format!("a request within the caller's rights failed: {reason}").into())
                });
            }
            (Prediction::Success, _) => "a request within the caller's rights was refused",
            (Prediction::Forbidden, 403) if reply.text.contains("srn:") => return Ok(()),
            (Prediction::Forbidden, 403) => "the refusal names no resource",
            (Prediction::Refusal, 400..) | (Prediction::Either, _) => return Ok(()),
            (Prediction::Refusal, _) if failure.is_some() => return Ok(()),
            (Prediction::Forbidden, 400..) => {
                "a request beyond the caller's rights got past the check, and failed later"
            }
            (Prediction::Forbidden | Prediction::Refusal, _) => {
                "a request beyond the caller's rights was accepted"
            }
        };
        Err(fault.into())
    }
}

/// A body without the parts that are long and never vary.
pub(crate) fn summary(body: &Value) -> String {
    let mut body = body.clone();
    if let Some(forma) = body.get_mut("forma").and_then(Value::as_object_mut) {
        forma.retain(|key, member| key != "Schemas" && *member != json!([]) && *member != json!({}));
        let targets = forma.get_mut("Targets").and_then(Value::as_array_mut).into_iter().flatten();
        targets
            .filter_map(Value::as_object_mut)
            .for_each(|target| target.retain(|key, _| key != "ConfigSchema"));
    }
    if let Some(plan) = body.get_mut("plan") {
        *plan = "…".into();
    }
    body.to_string()
}
