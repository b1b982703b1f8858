//! What happens next to a rollout: pure functions from what is stored and what was counted to what
//! is to be stored. Whoever carries a turn out commits it only if nothing has changed meanwhile, so
//! that two nodes that both believe to lead never decide twice.

use std::time::Duration;

use turnpike_model::id::DeploymentId;
use turnpike_model::rest::{Canary, ROLLOUT_TAG, Strings, Trial};

use crate::error::Error;
use crate::judgement::{Gathered, Judged, judge};
use crate::plan::{OnFailure, Plan};
use crate::rollout::{Action, Decision, Rollout, StageRollouts, State};
use crate::stage::{Change, Stage};
use crate::statistics::{Decision as Judgement, EarlierShifts, EarlierSteps, Verdict};
use crate::warnings::Warning;

/// Time for which a webhook is tried again that does not answer.
const WEBHOOK_PATIENCE: Duration = Duration::from_secs(60 * 60);

/// What is to be stored, in one transaction.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Turn {
    /// The stage's rollouts from then on.
    pub(crate) rollouts: StageRollouts,
    /// What becomes of the stage.
    pub(crate) change: Option<Change>,
}

/// What somebody wants to be rolled out.
#[derive(Clone)]
pub(crate) struct Wish {
    /// The deployment.
    pub(crate) deployment: DeploymentId,
    /// Stage variables that it overrides.
    pub(crate) variables: Strings,
    /// The plan.
    pub(crate) plan: Plan,
    /// Who wants it, for the log.
    pub(crate) by: String,
    /// The problems that were found before the start.
    pub(crate) warnings: Vec<Warning>,
}

/// What somebody wants to be done with a rollout.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Order {
    /// Keep the canary's share.
    Pause,
    /// Go on with the plan.
    Resume,
    /// Give the canary this share, in percent, and go on from there.
    Set(f64),
    /// Serve the canary's deployment.
    Promote,
    /// Serve what was served before.
    RollBack,
}

/// Begins a rollout. `now` is in milliseconds since 1970 here and below.
pub(crate) fn begin(
    stage: &Stage,
    rollouts: &StageRollouts,
    wish: Wish,
    now: u64,
) -> Result<Turn, Error> {
    let Wish { deployment, variables, plan, by, warnings } = wish;
    if rollouts.open().is_some() {
        return Err(Error::UnderWay);
    }
    if stage.deployment() == Some(&deployment) {
        return Err(Error::Served(deployment));
    }
    let mut canary = match stage.canary() {
        None => Canary {
            deployment,
            percent_traffic: 0.0,
            stage_variable_overrides: None,
            use_stage_cache: true,
            trial: None,
        },
        Some(canary) if canary.deployment == deployment => canary.clone(),
        Some(canary) => return Err(Error::OtherCanary(canary.deployment.clone())),
    };
    // Without the cache, the canary's share would multiply the load on the backends.
    canary.use_stage_cache |= stage.waits_for_rollout();
    if !variables.is_empty() {
        canary.stage_variable_overrides.get_or_insert_default().extend(variables);
    }
    let trial = canary.trial.get_or_insert_default();
    (trial.failure_fields, trial.mirror) = (plan.failure_fields.clone(), plan.mirror.clone());
    let number = rollouts.latest().map_or(0, |latest| latest.number) + 1;
    let first = if plan.mirror.is_some() { 0.0 } else { plan.step_after(0.0).unwrap_or(100.0) };
    let mut rollout = Rollout {
        number,
        base: stage.deployment().cloned(),
        canary,
        plan,
        state: State::Running,
        measured: Vec::new(),
        decisions: Vec::new(),
        is_to_be_told: false,
        routes: EarlierSteps::default(),
        shifts: EarlierShifts::default(),
        warnings,
        timeline: Vec::new(),
        mirror: None,
    };
    share(&mut rollout, first, now);
    note(&mut rollout, Action::Started, by, None, now);
    Ok(Turn { change: Some(Change::Try(rollout.canary.clone())), rollouts: rollouts.with(rollout) })
}

/// Begins the rollout that a stage's tag describes, if a new deployment waits for it. If the tag is
/// gone meanwhile or can't be read, nothing is left to wait for, and the deployment is served.
pub(crate) fn begin_by_tag(
    stage: &Stage,
    rollouts: &StageRollouts,
    (mut warnings, can_mirror): (Vec<Warning>, bool),
    now: u64,
) -> Option<Turn> {
    let canary = stage.canary().filter(|_| stage.waits_for_rollout())?;
    let begun =
        stage.tagged_plan().and_then(|text| Plan::of_tag(text).ok()).and_then(|mut plan| {
            if plan.mirror.take_if(|_| !can_mirror).is_some() {
                let message =
                    "the mirror step was skipped: WebSocket APIs can't be mirrored".to_owned();
                warnings.push(Warning { route: None, kind: "no-mirror".to_owned(), message });
            }
            warnings.extend(Warning::of_plan(&plan));
            let (deployment, variables) = (canary.deployment.clone(), Strings::new());
            let by = match stage.is_of_service() {
                true => "by the service's file".to_owned(),
                false => format!("by the stage's tag {ROLLOUT_TAG}"),
            };
            begin(stage, rollouts, Wish { deployment, variables, plan, by, warnings }, now).ok()
        });
    let served = || Turn { rollouts: rollouts.clone(), change: Some(Change::Promote) };
    Some(begun.unwrap_or_else(served))
}

/// Adapts a rollout to a change that somebody else has made to its stage; none if there was none.
pub(crate) fn adapt(stage: &Stage, rollouts: &StageRollouts, now: u64) -> Option<Turn> {
    let open = rollouts.open()?;
    if stage.canary() == Some(&open.canary) && stage.deployment() == open.base.as_ref() {
        return None;
    }
    let mut rollout = open.clone();
    let is_promoted = stage.deployment() == Some(&open.canary.deployment);
    let replaced = stage.deployment().filter(|now| Some(*now) != open.base.as_ref());
    let is_running = stage.canary().is_some_and(|canary| {
        canary.deployment == open.canary.deployment && !stage.waits_for_rollout()
    });
    let ended = |reason: String| Some((State::Ended, Action::Ended, reason));
    let over = match (stage.canary(), replaced) {
        _ if is_promoted => Some((
            State::Promoted,
            Action::Promoted,
            "the stage was switched to the canary's deployment".to_owned(),
        )),
        (_, Some(later)) => ended(format!("the later deployment {later} was made the base")),
        (None, None) => ended("the canary was removed".to_owned()),
        (Some(_), None) if !is_running => {
            ended("another deployment was made the canary".to_owned())
        }
        (Some(_), None) => None,
    };
    let mut change = None;
    if let Some((state, action, reason)) = over {
        finish(&mut rollout, state);
        note(&mut rollout, action, format!("{reason} by another call"), None, now);
        rollout.is_to_be_told = is_promoted && rollout.plan.webhook.is_some();
        if is_running && !is_promoted {
            // The base was replaced, and the canary was left.
            change = Some(Change::RollBack);
        } else if let Some(canary) = stage.canary()
            && canary.trial.as_ref().is_some_and(|trial| trial.measurement != 0)
        {
            // A canary that stays is an ordinary one from now on.
            change = Some(Change::Try(Canary { trial: None, ..canary.clone() }));
        }
    } else if let Some(canary) = stage.canary() {
        // What clients of AWS see of it is their affair.
        let is_shown_as_deployed = canary.is_shown_as_deployed();
        let trial = open.canary.trial.clone().map(|trial| Trial { is_shown_as_deployed, ..trial });
        rollout.canary = Canary { trial, ..canary.clone() };
        share(&mut rollout, canary.percent_traffic, now);
        let mut reason = "the stage was changed by another call".to_owned();
        if canary.percent_traffic == 0.0 && rollout.mirroring().is_none() {
            rollout.state = State::Paused;
            reason += "; the rollout is paused because the canary receives no traffic";
        }
        note(&mut rollout, Action::Set, reason, None, now);
        change = Some(Change::Try(rollout.canary.clone()));
    }
    Some(Turn { rollouts: rollouts.with_latest(rollout), change })
}

/// Does what somebody wants.
pub(crate) fn obey(
    rollouts: &StageRollouts,
    order: Order,
    by: String,
    now: u64,
) -> Result<Turn, Error> {
    let mut rollout = rollouts.open().ok_or(Error::NoneUnderWay)?.clone();
    let change = match order {
        Order::Pause => {
            rollout.state = State::Paused;
            note(&mut rollout, Action::Paused, by, None, now);
            None
        }
        Order::Resume => {
            rollout.state = State::Running;
            let percent = match rollout.percent() {
                // Nothing can be learned without requests.
                0.0 if rollout.mirroring().is_none() => {
                    rollout.plan.step_after(0.0).unwrap_or(100.0)
                }
                percent => percent,
            };
            share(&mut rollout, percent, now);
            note(&mut rollout, Action::Resumed, by, None, now);
            Some(Change::Try(rollout.canary.clone()))
        }
        Order::Set(percent) if !(0.0..=100.0).contains(&percent) => {
            return Err(Error::Percent(percent));
        }
        Order::Set(percent) => {
            share(&mut rollout, percent, now);
            note(&mut rollout, Action::Set, by, None, now);
            Some(Change::Try(rollout.canary.clone()))
        }
        Order::Promote => Some(promote(&mut rollout, by, None, now)),
        Order::RollBack => Some(roll_back(&mut rollout, by, None, now)),
    };
    Ok(Turn { rollouts: rollouts.with_latest(rollout), change })
}

/// Makes the next decision for a running or paused rollout. Returns `None` if nothing changes.
pub(crate) fn decide(rollouts: &StageRollouts, gathered: &Gathered, now: u64) -> Option<Turn> {
    let mut rollout = rollouts.open()?.clone();
    let Judged { judgement, reason, obstacle, mirror } = judge(&rollout, gathered);
    let is_over = gathered.held >= rollout.hold();
    rollout.mirror = mirror.or(rollout.mirror);
    let change = match judgement.verdict {
        Verdict::Worse if rollout.plan.on_failure == OnFailure::Rollback => {
            Some(roll_back(&mut rollout, reason, Some(judgement), now))
        }
        _ if rollout.state == State::Paused => return None,
        Verdict::Worse => {
            rollout.state = State::Paused;
            note(&mut rollout, Action::Paused, reason, Some(judgement), now);
            None
        }
        _ if !is_over => return None,
        Verdict::NotWorse if obstacle.is_none() => match rollout.plan.step_after(rollout.percent())
        {
            Some(next) => {
                if rollout.mirroring().is_none() {
                    rollout.measured.push(gathered.figures.clone());
                    rollout.routes.add(&rollout.plan.checks(), &gathered.routes);
                    rollout.shifts.add(rollout.plan.shifts(), &gathered.routes);
                }
                share(&mut rollout, next, now);
                note(&mut rollout, Action::Raised, reason, Some(judgement), now);
                Some(Change::Try(rollout.canary.clone()))
            }
            None => Some(promote(&mut rollout, reason, Some(judgement), now)),
        },
        Verdict::NotWorse | Verdict::NotEnoughYet => {
            if rollout.decisions.last().is_some_and(|last| last.action == Action::Held) {
                return None;
            }
            let reason = obstacle.unwrap_or(reason);
            note(&mut rollout, Action::Held, reason, Some(judgement), now);
            None
        }
    };
    Some(Turn { rollouts: rollouts.with_latest(rollout), change })
}

/// Whether a webhook that has not been reached is still worth another attempt.
pub(crate) fn is_recent(rollout: &Rollout, now: u64) -> bool {
    let decided = rollout.decisions.last().map_or(0, |last| last.at);
    Duration::from_millis(now.saturating_sub(decided)) < WEBHOOK_PATIENCE
}

fn promote(rollout: &mut Rollout, why: String, judgement: Option<Judgement>, now: u64) -> Change {
    finish(rollout, State::Promoted);
    note(rollout, Action::Promoted, why, judgement, now);
    rollout.is_to_be_told = rollout.plan.webhook.is_some();
    Change::Promote
}

fn roll_back(rollout: &mut Rollout, why: String, judgement: Option<Judgement>, now: u64) -> Change {
    finish(rollout, State::RolledBack);
    note(rollout, Action::RolledBack, why, judgement, now);
    rollout.is_to_be_told = rollout.plan.webhook.is_some();
    Change::RollBack
}

fn finish(rollout: &mut Rollout, state: State) {
    rollout.state = state;
    // The decisions have what people want to know of them.
    rollout.measured.clear();
    rollout.routes = EarlierSteps::default();
    rollout.shifts = EarlierShifts::default();
}

/// Gives the canary a share, and has nodes count anew.
fn share(rollout: &mut Rollout, percent: f64, now: u64) {
    let last = rollout.measurement();
    rollout.canary.percent_traffic = percent;
    let trial = rollout.canary.trial.get_or_insert_with(Trial::default);
    // Nodes compare numbers only, so a clock that was set back does no harm.
    trial.measurement = now.max(last + 1);
    // Any share ends the mirror step.
    trial.mirror.take_if(|_| percent > 0.0);
}

fn note(
    rollout: &mut Rollout,
    action: Action,
    reason: String,
    judgement: Option<Judgement>,
    now: u64,
) {
    let percent = match action {
        Action::Promoted => 100.0,
        Action::RolledBack => 0.0,
        _ => rollout.percent(),
    };
    rollout.note(Decision { at: now, action, percent, reason, judgement });
}
