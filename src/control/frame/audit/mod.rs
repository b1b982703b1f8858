//! Records calls in the audit trail: a change by the commit that makes it, and other calls that were
//! meant to change something when they are answered.

mod identity;
mod operation;
mod parameters;
mod resources;
mod response;

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use futures_util::future::LocalBoxFuture;
use serde_json::{Value, json};
use uuid::Uuid;

use super::wire::{Call, Error};
use super::{Control, Operation, Output};
use parameters::{Parameters, shortened};
use turnpike_audit::{Audit, Event};
use turnpike_catalog::{Edit, Witness, witnessed};
use turnpike_iam::Caller;
use turnpike_observe::clock::{Clock, rfc3339};

pub use operation::Audited;

tokio::task_local! {
    static RECORDING: Rc<Recording>;
}

/// A call that is being answered.
struct Recording {
    audit: Audit,
    clock: Clock,
    /// The members of the record that the head of the call decides.
    start: Value,
    call: Call,
    audited: Audited,
    /// Who has called and with what, once that is proved. What strangers send is not kept.
    known: RefCell<Option<(Value, Parameters)>>,
    has_committed: Cell<bool>,
    /// The event in the last attempt at the call's first commit.
    proposed: RefCell<Option<Event>>,
    /// The `responseElements`, once the operation has succeeded.
    response: RefCell<Value>,
}

impl Control {
    /// Answers a call by `work`, and records it under the ID of its request if it is `audited`.
    pub async fn audited<T>(
        &self,
        (call, request): (&Call, Uuid),
        audited: Option<Audited>,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        self.recorded((call, request), audited, Box::pin(work), true).await
    }

    /// Like [`audited`](Self::audited), for a step after which the call continues if it succeeds.
    pub(crate) async fn audited_on_error<T>(
        &self,
        call: (&Call, Uuid),
        audited: Option<Audited>,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        self.recorded(call, audited, Box::pin(work), false).await
    }

    async fn recorded<T>(
        &self,
        (call, request): (&Call, Uuid),
        audited: Option<Audited>,
        work: LocalBoxFuture<'_, Result<T, Error>>,
        is_last_step: bool,
    ) -> Result<T, Error> {
        let Some(audited) = audited.filter(|_| self.audit.is_on()) else { return work.await };
        let recording = Rc::new(Recording::new(self, call, request, audited));
        let result = RECORDING
            .scope(Rc::clone(&recording), witnessed(Rc::clone(&recording) as _, work))
            .await;
        let error = result.as_ref().err();
        if let Some(mut event) = recording.proposed.take().filter(|_| recording.has_committed.get())
        {
            event.record["responseElements"] = recording.response.take();
            self.audit.complete(event);
        }
        if error.is_some() || is_last_step && !recording.has_committed.get() {
            let (event, is_known) = (recording.event(error), recording.known.borrow().is_some());
            // Strangers cost the cluster no commit each, and nobody waits for one that is unwell.
            match is_known && error.is_none_or(|error| error.parts().0 < 500) {
                true => self.audit.record(event).await,
                false => self.audit.record_later(event, is_known),
            }
        }
        result
    }
}

/// Notes who has signed the call that is being answered.
pub fn signed_by(caller: &Caller) {
    called_by(|| identity::of_caller(caller));
}

/// Notes the result of an operation, if it is the one that is being recorded.
pub(crate) fn responded(operation: &Operation, output: &Output) {
    let _ = RECORDING.try_with(|it| {
        if it.audited.row.is_some_and(|(_, row)| row.name == operation.name) {
            it.response.replace(response::elements(&it.audited, output));
        }
    });
}

/// Notes whose token the call that is being answered has.
pub fn vouched_for(provider: &str, subject: &str) {
    called_by(
        || json!({"type": "WebIdentityUser", "userName": shortened(subject), "identityProvider": provider}),
    );
}

fn called_by(identity: impl FnOnce() -> Value) {
    let _ = RECORDING
        .try_with(|it| it.known.replace(Some((identity(), Parameters::of(&it.call, &it.audited)))));
}

impl Recording {
    fn new(control: &Control, call: &Call, request: Uuid, audited: Audited) -> Self {
        let start = json!({
            "eventVersion": "1.08",
            "eventSource": audited.source,
            "eventName": shortened(&audited.name),
            "awsRegion": control.settings.region,
            "sourceIPAddress": call.source_ip,
            "userAgent": call.header("user-agent").map(shortened),
            "requestParameters": null,
            "responseElements": null,
            "requestID": request.to_string(),
            "readOnly": false,
            "eventType": "AwsApiCall",
            "managementEvent": true,
            "recipientAccountId": control.settings.account,
            "eventCategory": "Management",
        });
        let (audit, clock) = (control.audit.clone(), control.clock.clone());
        Self {
            audit,
            clock,
            start,
            call: call.clone(),
            audited,
            known: RefCell::default(),
            has_committed: Cell::default(),
            proposed: RefCell::default(),
            response: RefCell::default(),
        }
    }

    fn event(&self, error: Option<&Error>) -> Event {
        let (now, mut record, known) =
            (self.clock.since_epoch(), self.start.clone(), self.known.borrow());
        record["eventTime"] = rfc3339(now.as_secs() as i64).into();
        record["eventID"] = Uuid::new_v4().to_string().into();
        record["userIdentity"] = known
            .as_ref()
            .map_or_else(|| identity::of_stranger(&self.call), |(who, _)| who.clone());
        let parameters = known.as_ref().map(|(_, parameters)| parameters);
        record["requestParameters"] = parameters.map(|parameters| parameters.shown.clone()).into();
        record["responseElements"] = self.response.borrow().clone();
        if let Some((status, code, message)) = error.map(Error::parts) {
            record["errorCode"] = code.replace("AccessDeniedException", "AccessDenied").into();
            // Other messages than those of policies may quote what is hidden.
            if parameters.is_some_and(|parameters| status == 403 || !parameters.has_hidden) {
                record["errorMessage"] = shortened(message).into();
            }
        }
        Event { micros: now.as_micros() as u64, resources: Vec::new(), record, is_open: false }
    }
}

impl Witness for Recording {
    /// A call of several commits is recorded by its first.
    fn record(&self, edit: &Edit) -> Edit {
        if self.has_committed.get() {
            return Edit::new();
        }
        let mut event = Event { resources: resources::of(edit), is_open: true, ..self.event(None) };
        event.record["additionalEventData"] = json!({"resources": event.resources});
        let edit = self.audit.edit(&event, true);
        self.proposed.replace(Some(event));
        edit
    }

    fn committed(&self) {
        self.has_committed.set(true);
    }
}
