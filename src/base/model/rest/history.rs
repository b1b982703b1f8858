//! What a stage has served, and since when.

use serde::{Deserialize, Serialize};

use crate::id::DeploymentId;

/// Maximum number of deployments that a stage remembers.
const MAX_REMEMBERED: usize = 20;

/// A deployment that a stage has served.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PastDeployment {
    /// The deployment. It may have been deleted meanwhile.
    pub deployment: DeploymentId,
    /// Since when, in seconds since 1970; unknown if it was before stages remembered it.
    pub since: Option<i64>,
    /// Who has set it.
    pub by: Option<String>,
}

/// The deployments that a stage has served, the present one last.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct History(Vec<PastDeployment>);

impl History {
    /// Notes that the stage serves `deployment` since `now`, in seconds since 1970, and served
    /// `before`. Does nothing if both are the same.
    pub fn add(
        &mut self,
        before: Option<&DeploymentId>,
        deployment: Option<&DeploymentId>,
        now: i64,
        by: &str,
    ) {
        let Some(deployment) = deployment.filter(|deployment| Some(*deployment) != before) else {
            return;
        };
        if self.0.is_empty()
            && let Some(before) = before
        {
            self.0.push(PastDeployment { deployment: before.clone(), since: None, by: None });
        }
        let (since, by) = (Some(now), Some(by.to_owned()));
        self.0.push(PastDeployment { deployment: deployment.clone(), since, by });
        let surplus = self.0.len().saturating_sub(MAX_REMEMBERED);
        self.0.drain(..surplus);
    }

    /// The deployments, the present one last.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &PastDeployment> {
        self.0.iter()
    }

    /// Whether nothing is remembered.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(history: &History) -> Vec<&str> {
        history.iter().map(|past| past.deployment.as_str()).collect()
    }

    #[test]
    fn a_stage_remembers_what_it_has_served() {
        let id = |id: &str| (!id.is_empty()).then(|| DeploymentId::new(id));
        let mut history = History::default();
        for (before, now, expected) in [
            ("", "", &[][..]),
            ("a", "a", &[]),
            ("a", "b", &["a", "b"]),
            ("b", "b", &["a", "b"]),
            ("b", "a", &["a", "b", "a"]),
        ] {
            history.add(id(before).as_ref(), id(now).as_ref(), 5, "somebody");
            assert_eq!(ids(&history), expected, "{before} {now}");
        }
        assert_eq!(history.iter().next().and_then(|first| first.since), None);
        for number in 0..2 * MAX_REMEMBERED {
            history.add(None, id(&number.to_string()).as_ref(), 5, "somebody");
        }
        assert_eq!(ids(&history).len(), MAX_REMEMBERED);
        assert_eq!(ids(&history).last(), Some(&"39"));
    }
}
