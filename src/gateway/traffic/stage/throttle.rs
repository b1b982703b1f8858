//! Token buckets for the throttling settings of a stage.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::bucket::Bucket;
use super::throttles::Throttles;
use turnpike_model::http::RouteSettings;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::{MethodSetting, Verb, entry_of_method};
use turnpike_model::service::RouteRate;
use turnpike_model::throttling::AccountThrottle;

/// The settings of a stage's methods: `*/*` or `{resource}/{VERB}` → settings.
pub(super) type MethodSettings = BTreeMap<String, MethodSetting>;

/// The buckets of a stage, which are kept when the stage is compiled again.
#[derive(Default)]
pub(super) struct Buckets {
    /// Makes the buckets.
    pub(super) throttles: Throttles,
    /// The start of the buckets' names.
    stage: String,
    /// The account's bucket that these buckets lead to.
    account: Option<Arc<Bucket>>,
    own: HashMap<(String, Verb), Arc<Bucket>>,
}

impl Buckets {
    /// No buckets yet, for one stage.
    pub(super) fn new(throttles: Throttles, api: &ApiId, stage: &StageName) -> Self {
        Self { throttles, stage: format!("{api}/{stage}"), ..Self::default() }
    }

    /// Starts over if the account's limit has changed. Returns whether it has.
    pub(super) fn follow_account(&mut self) -> bool {
        let account = self.throttles.account();
        let has_changed =
            account.as_ref().map(Arc::as_ptr) != self.account.as_ref().map(Arc::as_ptr);
        if has_changed {
            self.account = account;
            self.own.clear();
        }
        has_changed
    }

    /// The first bucket that a method's requests pass: its own if the stage limits it, else the
    /// account's. The bucket is new if the limits have changed.
    pub(super) fn of(
        &mut self,
        settings: &MethodSettings,
        resource: &str,
        verb: Verb,
    ) -> Option<Arc<Bucket>> {
        let limits = setting(settings, resource, verb)
            .map(|setting| (setting.throttling_rate_limit, setting.throttling_burst_limit));
        // The bucket has the setting's path, so deployments that name a variable differently share it.
        let own = entry_of_method(settings, resource, verb);
        let path = own.map_or_else(|| resource.to_owned(), |(path, _)| path);
        self.get((path, verb), limits)
    }

    /// The bucket of a WebSocket API's route, if the stage limits it. A limit that is not set is
    /// the account's default at AWS.
    pub(super) fn of_route(&mut self, key: &str, settings: &RouteSettings) -> Option<Arc<Bucket>> {
        let (rate, burst) = (settings.throttling_rate_limit, settings.throttling_burst_limit);
        let is_limited = rate.is_some() || burst.is_some();
        let AccountThrottle { rate_limit, burst_limit } = AccountThrottle::AWS;
        let limits =
            is_limited.then(|| (rate.unwrap_or(rate_limit), burst.unwrap_or(burst_limit.into())));
        self.get((key.to_owned(), Verb::Any), limits)
    }

    /// The bucket that all routes of a service with this rate share.
    pub(super) fn of_service(
        &mut self,
        RouteRate { bucket, limit }: &RouteRate,
    ) -> Option<Arc<Bucket>> {
        let limit = limit.limit();
        // During a rollout, a name can have several limits.
        let name = format!("{bucket} {} {}", limit.per_second, limit.burst);
        self.get((name, Verb::Any), Some((limit.per_second, limit.burst)))
    }

    fn get(&mut self, key: (String, Verb), limits: Option<(f64, i64)>) -> Option<Arc<Bucket>> {
        // A negative value means that there is no limit.
        let Some((rate, burst)) = limits.filter(|(rate, burst)| *rate >= 0.0 && *burst >= 0) else {
            self.own.remove(&key);
            return self.account.clone();
        };
        let kept = self.own.get(&key).filter(|kept| kept.rate() == rate && kept.burst() == burst);
        if let Some(kept) = kept {
            return Some(Arc::clone(kept));
        }
        let name = format!("{} {} {}", self.stage, key.1.as_str(), key.0);
        let bucket =
            Arc::new(self.throttles.bucket(&name, rate, burst).before(self.account.clone()));
        self.own.insert(key, Arc::clone(&bucket));
        Some(bucket)
    }

    /// Drops the buckets that no compiled stage uses any more.
    pub(super) fn drop_unused(&mut self) {
        self.own.retain(|_, bucket| Arc::strong_count(bucket) > 1);
    }
}

/// The settings of a method in a stage: its own, else those for all methods.
pub(super) fn setting<'s>(
    settings: &'s MethodSettings,
    resource: &str,
    verb: Verb,
) -> Option<&'s MethodSetting> {
    let own = entry_of_method(settings, resource, verb).map(|(_, setting)| setting);
    own.or_else(|| settings.get("*/*"))
}
