//! The actor that carries rollouts out: one runs on each node, and works while its node leads.

use std::collections::HashSet;
use std::time::Duration;

use actix::fut::WrapFuture;
use actix::{Actor, ActorFutureExt, AsyncContext, Context};

use crate::rollouts::{Place, Rollouts};

/// Interval between looks at what is due.
const TICK: Duration = Duration::from_millis(100);
/// Maximum number of stages that are looked at at the same time.
const MAX_AT_WORK: usize = 32;

/// Carries out the rollouts of all stages while its node leads the cluster.
pub struct Conductor {
    rollouts: Rollouts,
    at_work: HashSet<Place>,
}

impl Conductor {
    /// The conductor of these rollouts.
    pub fn new(rollouts: Rollouts) -> Self {
        Self { rollouts, at_work: HashSet::new() }
    }

    /// Ticks while there are rollouts. A node without any is not woken.
    fn keep_ticking(&mut self, context: &mut Context<Self>) {
        let rollouts = self.rollouts.clone();
        let turn = async move {
            rollouts.has_schedule().await;
            turnpike_observe::tasks::next_turn(TICK).await;
        };
        context.spawn(turn.into_actor(self).map(|(), conductor, context| {
            conductor.tick(context);
            conductor.keep_ticking(context);
        }));
    }

    fn tick(&mut self, context: &mut Context<Self>) {
        if !self.rollouts.is_due() || !self.rollouts.leads() {
            return;
        }
        let room = MAX_AT_WORK - self.at_work.len();
        for place in self.rollouts.take_due(&self.at_work, room) {
            self.at_work.insert(place.clone());
            let rollouts = self.rollouts.clone();
            let work = async move {
                let next = rollouts.advance(&place).await;
                (place, next)
            };
            context.spawn(work.into_actor(self).map(|(place, next), conductor, _| {
                conductor.at_work.remove(&place);
                if let Some(after) = next {
                    conductor.rollouts.look_again(place, after);
                }
            }));
        }
    }
}

impl Actor for Conductor {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.keep_ticking(context);
    }
}
