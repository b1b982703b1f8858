//! Rollouts as a whole: nodes that believe to lead, operators and clients of AWS change one stage
//! in any order, each with what it has read before.

use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::{Just, Strategy, any, prop_assert, prop_oneof, proptest};
use proptest::test_runner::TestCaseError;
use turnpike_catalog::{Catalog, Edit, TestCatalog, keys};
use turnpike_cluster::Cluster;
use turnpike_http::client::Destinations;
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{self, Canary, Deployment, ROLLOUT_TAG, Trial, Verb};
use turnpike_observe::clock::Clock;
use turnpike_observe::side_figures::SideFigures;

use crate::exchange::{Report, Traffic};
use crate::judgement::Gathered;
use crate::plan::Plan;
use crate::rollout::{Action, Rollout, StageRollouts, State, key};
use crate::rollouts::{Rollouts, Seen, edit};
use crate::stage::Stage;
use crate::turn::{self, Order, Turn, Wish};

const API: &str = "abcdefghij";
const STAGE: &str = "prod";
/// Number of steps of the plan that is carried out.
const STEPS: usize = 3;

/// A canary that a rollout has set.
pub(crate) fn canary(deployment: &str, percent: f64, measurement: u64) -> Canary {
    Canary {
        deployment: DeploymentId::new(deployment),
        percent_traffic: percent,
        stage_variable_overrides: None,
        use_stage_cache: false,
        trial: Some(Trial { measurement, ..Trial::default() }),
    }
}

/// A rollout that runs.
pub(crate) fn rollout(canary: Canary) -> Rollout {
    Rollout {
        number: 1,
        base: Some(DeploymentId::new("1")),
        canary,
        plan: Plan::default(),
        state: State::Running,
        measured: Vec::new(),
        decisions: Vec::new(),
        is_to_be_told: false,
        routes: Default::default(),
        shifts: Default::default(),
        warnings: Vec::new(),
        timeline: Vec::new(),
        mirror: None,
    }
}

/// Creates four deployments, and a stage that serves one of them.
fn create_stage(change: impl FnOnce(&mut rest::Stage)) -> Edit {
    let edit = (0..4).fold(Edit::new(), |edit, id| {
        let id = DeploymentId::new(id.to_string());
        let deployment = Deployment { id: id.clone(), description: None, created: 0 };
        edit.create(&keys::deployment(&ApiId::new(API), &id), &deployment)
    });
    let mut stage: rest::Stage = serde_json::from_value(serde_json::json!({
        "name": STAGE, "deployment": "1", "created": 0, "updated": 0, "variables": {},
        "cache_cluster_enabled": false, "method_settings": {}, "tracing_enabled": false, "tags": {},
    }))
    .expect("a stage");
    change(&mut stage);
    edit.create(&keys::stage(&ApiId::new(API), &stage.name), &stage)
}

/// What one of those that change the stage does.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// A node reads what is stored.
    Look(usize),
    /// A node decides by what it has read, after this many requests and errors of the canary.
    Decide(usize, u64, u64),
    /// An operator does something by what a node has read.
    Order(usize, Order),
    /// An operator begins another rollout.
    Begin(usize, u8),
    /// A client of AWS sets the canary's share.
    Percent(f64),
    /// A client of AWS removes the canary.
    Remove,
    /// A client of AWS deploys.
    Deploy(u8),
}

struct World {
    catalog: TestCatalog,
    /// What each node has read last.
    seen: [Seen; 2],
    now: u64,
}

impl World {
    fn new() -> Self {
        let mut world = Self {
            catalog: TestCatalog::default(),
            seen: [Seen::default(), Seen::default()],
            now: 1,
        };
        assert!(world.commit(create_stage(|_| {})));
        world.look(0);
        world.look(1);
        world
    }

    /// Whether the edit was committed: nothing that it depends on had changed.
    fn commit(&mut self, edit: Edit) -> bool {
        let proposal = edit.propose().expect("an edit");
        self.catalog.apply(&proposal).is_ok()
    }

    fn read(&self) -> Seen {
        self.catalog.read(|documents| {
            let (api, name) = (ApiId::new(API), StageName::new(STAGE));
            let found = documents.get(&key(&api, &name)).expect("rollouts");
            Seen { stage: Stage::read(documents, &api, &name).expect("a stage"), found }
        })
    }

    fn look(&mut self, node: usize) {
        self.seen[node] = self.read();
    }

    fn turn(&mut self, node: usize, turn: Option<Turn>) {
        let (api, name) = (ApiId::new(API), StageName::new(STAGE));
        let seen = self.seen[node].clone();
        if let Some(edit) = turn.and_then(|turn| edit(&api, &name, &seen, &turn, 0)) {
            self.commit(edit);
        }
    }

    /// A client of AWS changes the stage as it is now.
    fn patch(&mut self, change: impl Fn(&mut rest::Stage)) {
        let Some(Stage::Rest(found)) = self.read().stage else { return };
        let mut stage = found.value.clone();
        change(&mut stage);
        let key = keys::stage(&ApiId::new(API), &stage.name);
        assert!(self.commit(Edit::new().update(&key, &found, &stage)));
    }

    fn take(&mut self, step: Step) {
        self.now += 1;
        let now = self.now;
        let id = |id: u8| DeploymentId::new((id % 4).to_string());
        match step {
            Step::Look(node) => self.look(node),
            Step::Decide(node, requests, errors) => {
                let seen = &self.seen[node];
                let (Some(stage), rollouts) = (&seen.stage, seen.rollouts()) else { return };
                let turn = turn::adapt(stage, &rollouts, now).or_else(|| {
                    turn::decide(&rollouts, &gathered(&rollouts, requests, errors), now)
                });
                self.turn(node, turn);
            }
            Step::Order(node, order) => {
                let seen = &self.seen[node];
                let (Some(stage), rollouts) = (&seen.stage, seen.rollouts()) else { return };
                let turn = turn::adapt(stage, &rollouts, now)
                    .or_else(|| turn::obey(&rollouts, order, String::new(), now).ok());
                self.turn(node, turn);
            }
            Step::Begin(node, deployment) => {
                let seen = &self.seen[node];
                let Some(stage) = &seen.stage else { return };
                let plan = Plan::of([("steps", "1,10,50")]).expect("a plan");
                let (deployment, variables, by) =
                    (id(deployment), Default::default(), String::new());
                let wish = Wish { deployment, variables, plan, by, warnings: Vec::new() };
                let turn = turn::begin(stage, &seen.rollouts(), wish, now);
                self.turn(node, turn.ok());
            }
            Step::Percent(percent) => self.patch(|stage| {
                if let Some(canary) = &mut stage.canary {
                    canary.percent_traffic = percent;
                }
            }),
            Step::Remove => self.patch(|stage| stage.canary = None),
            Step::Deploy(deployment) => self.patch(|stage| stage.deployment = id(deployment)),
        }
    }

    /// What must be true of the decision logs, and of a stage that nobody has touched from outside.
    fn check(&self) -> Result<(), TestCaseError> {
        for rollout in &self.read().rollouts().rollouts {
            let over = rollout.decisions.iter().position(|decision| {
                matches!(decision.action, Action::Promoted | Action::RolledBack | Action::Ended)
            });
            prop_assert!(over.is_none_or(|at| at + 1 == rollout.decisions.len()), "{rollout:?}");
            prop_assert!(over.is_some() != rollout.state.is_open(), "{rollout:?}");
            for pair in rollout.decisions.windows(2) {
                let [before, decision] = pair else { continue };
                if decision.action == Action::Raised {
                    let next = rollout.plan.step_after(before.percent);
                    prop_assert!(next == Some(decision.percent), "a step is skipped: {rollout:?}");
                }
            }
        }
        Ok(())
    }
}

/// Figures of a share that was held long enough, beside a base without errors.
fn gathered(rollouts: &StageRollouts, requests: u64, errors: u64) -> Gathered {
    let side = |requests, server_errors| {
        let mut side = SideFigures { requests, server_errors, ..SideFigures::default() };
        side.latencies.add(Duration::from_millis(5), requests);
        side
    };
    let mut gathered = Gathered { held: Duration::from_secs(3600), ..Gathered::default() };
    gathered.figures.share = rollouts.open().map_or(0.0, Rollout::percent);
    gathered.figures.base = side(100_000, 0);
    gathered.figures.canary = side(requests, errors.min(requests));
    gathered
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let node = 0..2_usize;
    let order = prop_oneof![
        Just(Order::Pause),
        Just(Order::Resume),
        Just(Order::Set(5.0)),
        Just(Order::Promote),
        Just(Order::RollBack),
    ];
    let counts = prop_oneof![Just((1000, 0)), Just((1000, 0)), Just((10, 0)), Just((1000, 900))];
    let step = prop_oneof![
        6 => node.clone().prop_map(Step::Look),
        8 => (node.clone(), counts).prop_map(|(node, (all, bad))| Step::Decide(node, all, bad)),
        1 => (node.clone(), order).prop_map(|(node, order)| Step::Order(node, order)),
        2 => (node, any::<u8>()).prop_map(|(node, id)| Step::Begin(node, id)),
        1 => prop_oneof![Just(0.0), Just(7.0)].prop_map(Step::Percent),
        1 => Just(Step::Remove),
        1 => any::<u8>().prop_map(Step::Deploy),
    ];
    proptest::collection::vec(step, 1..60)
}

proptest! {
    #[test]
    fn nothing_is_decided_twice_and_no_step_is_skipped(steps in steps()) {
        let mut world = World::new();
        for step in steps {
            world.take(step);
            world.check()?;
        }
        // Left alone, a healthy rollout ends with its promotion.
        if world.read().rollouts().open().is_some() {
            world.take(Step::Look(0));
            world.take(Step::Decide(0, 1000, 0));
            for step in [Step::Look(0), Step::Order(0, Order::Resume)] {
                world.take(step);
            }
            for _ in 0..=STEPS {
                world.take(Step::Look(0));
                world.take(Step::Decide(0, 1000, 0));
            }
            world.check()?;
            prop_assert!(world.read().rollouts().open().is_none());
        }
    }
}

#[test]
fn a_rollout_goes_through_its_steps_and_is_promoted() {
    let mut world = World::new();
    world.take(Step::Begin(0, 2));
    let mut shares = Vec::new();
    for _ in 0..=STEPS {
        world.take(Step::Look(0));
        let Some(stage) = &world.seen[0].stage else { panic!("a stage") };
        shares.push(stage.canary().map(|canary| canary.percent_traffic));
        world.take(Step::Decide(0, 1000, 0));
    }
    assert_eq!(shares, [Some(1.0), Some(10.0), Some(50.0), None]);
    let stage = world.read().stage.expect("a stage");
    assert_eq!(stage.deployment(), Some(&DeploymentId::new("2")));
    assert_eq!(world.read().rollouts().latest().map(|latest| latest.state), Some(State::Promoted));
}

#[test]
fn a_canary_that_fails_is_rolled_back_before_its_time_is_over() {
    let mut world = World::new();
    world.take(Step::Begin(0, 2));
    world.take(Step::Look(0));
    world.take(Step::Decide(0, 1000, 900));
    let stage = world.read().stage.expect("a stage");
    assert_eq!((stage.canary(), stage.deployment()), (None, Some(&DeploymentId::new("1"))));
    assert_eq!(
        world.read().rollouts().latest().map(|latest| latest.state),
        Some(State::RolledBack)
    );
}

/// A data plane that has served no request.
struct NoTraffic;

impl Traffic for NoTraffic {
    fn report(&self, _: &ApiId, _: &StageName) -> Option<Report> {
        None
    }

    fn has_traffic(&self, _: (&ApiId, &StageName), _: (Verb, &str), _: Duration) -> bool {
        false
    }
}

#[tokio::test]
async fn an_order_begins_the_rollout_that_the_leader_has_not_noticed_yet() {
    let cluster = Cluster::start_alone().await;
    let catalog = Catalog::new(cluster.clone());
    let waiting = create_stage(|stage| {
        stage.tags.insert(ROLLOUT_TAG.to_owned(), "steps=5/50".to_owned());
        stage.canary = Some(canary("2", 0.0, 0));
    });
    catalog.commit(waiting).await.expect("a stage");
    // No conductor runs, so only the order can begin the rollout.
    let rollouts =
        Rollouts::new(catalog, cluster, Clock::system(), Arc::new(NoTraffic), Destinations::any());
    let (api, stage) = (ApiId::new(API), StageName::new(STAGE));
    rollouts.obey(&api, &stage, Order::Set(25.0), "a test".to_owned()).await.expect("obeyed");
    let standing = rollouts.standing(&api, &stage).await.expect("a stage");
    assert_eq!(standing.rollouts.open().map(|open| open.state), Some(State::Running));
    assert_eq!(standing.canary.map(|canary| canary.percent_traffic), Some(25.0));
}
