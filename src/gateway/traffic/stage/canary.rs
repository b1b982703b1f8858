//! Which of the two deployments of a stage with a canary serves a request.

use std::borrow::Cow;

use rand::RngExt;
use rapidhash::v3::{RapidSecrets, rapidhash_v3, rapidhash_v3_seeded};

use turnpike_model::id::{ApiId, StageName};

/// What the names of canaries end with in metrics; stages' own names have no slash.
const COUNTED_CANARY: &str = "/Canary";

/// One side of a stage with a canary release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The stage's own deployment.
    Base,
    /// The deployment that is tried out.
    Canary,
}

impl Side {
    /// The stage's name in metrics, where requests of the canary are counted separately.
    pub fn counted(self, stage: &StageName) -> Cow<'_, str> {
        match self {
            Self::Base => Cow::Borrowed(stage.as_str()),
            Self::Canary => Cow::Owned(format!("{stage}{COUNTED_CANARY}")),
        }
    }

    /// The stage's name and the side that a name in metrics stands for.
    pub fn of_counted(name: &str) -> (&str, Self) {
        let canary = name.strip_suffix(COUNTED_CANARY);
        canary.map_or((name, Self::Base), |stage| (stage, Self::Canary))
    }
}

/// Number of points that a request can have, as a power of two.
const POINTS: u32 = 63;

/// How the requests of a stage are split between its base and its canary.
///
/// Each request has a point, at random or by a value of the caller's, and the canary serves those
/// below its share. So whoever is served by the canary stays there when its share is raised.
pub struct Split {
    /// The canary's share of the points.
    canary: u64,
    /// Gives a value another point in each stage, so that not always the same callers come first.
    secrets: RapidSecrets,
}

impl Split {
    /// Splits off a canary with this share of the requests, in percent.
    pub fn new(percent: f64, api: &ApiId, stage: &StageName) -> Self {
        let points = (1_u64 << POINTS) as f64;
        let seed = rapidhash_v3(format!("{api}/{stage}").as_bytes());
        Self {
            canary: (points * (percent / 100.0).clamp(0.0, 1.0)) as u64,
            secrets: RapidSecrets::seed_cpp(seed),
        }
    }

    /// Draws the side of one request at random.
    pub fn draw(&self) -> Side {
        self.side_at(rand::rng().random())
    }

    /// The side of all requests with a value. Nodes of all releases must agree on it, and the
    /// hash's authors keep its results the same.
    pub fn side_of(&self, value: &[u8]) -> Side {
        self.side_at(rapidhash_v3_seeded(value, &self.secrets))
    }

    /// Whether requests are served by both sides.
    pub(super) fn is_mixed(&self) -> bool {
        self.canary > 0 && self.canary < 1 << POINTS
    }

    fn side_at(&self, point: u64) -> Side {
        if point >> (u64::BITS - POINTS) < self.canary { Side::Canary } else { Side::Base }
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand::rngs::StdRng;

    use super::*;

    fn split(percent: f64, stage: &str) -> Split {
        Split::new(percent, &ApiId::new("a1b2c3d4e5"), &StageName::new(stage))
    }

    #[test]
    fn nought_never_chooses_the_canary_and_a_hundred_always() {
        for (percent, point, expected) in [
            (0.0, 0, Side::Base),
            (50.0, u64::MAX / 2, Side::Canary),
            (50.0, u64::MAX / 2 + 1, Side::Base),
            (100.0, u64::MAX, Side::Canary),
            (-1.0, 0, Side::Base),
            (101.0, u64::MAX, Side::Canary),
            (f64::NAN, 0, Side::Base),
        ] {
            assert_eq!(split(percent, "prod").side_at(point), expected, "{percent} {point}");
        }
    }

    /// Number of requests for each percentage.
    const REQUESTS: u32 = 500_000;
    /// Standard deviations on both sides of the mean that hold 99.9 percent of a normal
    /// distribution, which the binomial one is close to for all numbers here.
    const DEVIATIONS: f64 = 3.29;

    #[test]
    fn the_canary_gets_its_share_to_a_hundredth_of_a_percent() {
        let mut random = StdRng::seed_from_u64(1);
        for percent in [0.01, 0.125, 12.34, 66.67, 99.99] {
            let split = split(percent, "prod");
            let drawn = (0..REQUESTS).filter(|_| split.side_at(random.random()) == Side::Canary);
            let hashed =
                (0..REQUESTS).filter(|caller| split.side_of(&caller.to_be_bytes()) == Side::Canary);
            let share = percent / 100.0;
            let mean = f64::from(REQUESTS) * share;
            let deviation = (mean * (1.0 - share)).sqrt();
            for (how, count) in [("drawn", drawn.count()), ("hashed", hashed.count())] {
                let off = (count as f64 - mean).abs() / deviation;
                assert!(off < DEVIATIONS, "{percent} % {how}: {count} instead of {mean}");
            }
        }
    }

    #[test]
    fn nobody_leaves_the_canary_when_its_share_is_raised() {
        let steps = [0.0, 0.01, 1.0, 5.0, 25.0, 50.0, 99.99, 100.0].map(|share| split(share, "s"));
        for caller in 0..10_000_u32 {
            let sides = steps.each_ref().map(|split| split.side_of(&caller.to_be_bytes()));
            assert!(sides.is_sorted_by_key(|side| *side == Side::Canary), "{caller}: {sides:?}");
        }
    }

    #[test]
    fn a_value_has_the_same_side_on_all_nodes_and_another_order_in_each_stage() {
        let callers = ["a", "b", "c", "1.2.3.4", "user-1", "192.0.2.1", "a-long-name-of-a-caller"];
        let sides = |stage| {
            let split = split(50.0, stage);
            callers.map(|caller| u8::from(split.side_of(caller.as_bytes()) == Side::Canary))
        };
        assert_eq!(sides("prod"), [1, 1, 1, 1, 0, 0, 0]);
        assert_eq!(sides("test"), [0, 1, 1, 1, 0, 1, 0]);
    }
}
