//! The state of a request that has a cost, and the rules for its price (docs/units.md#what-a-request-costs).

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use crate::stage::{CompiledCost, CostStatement};
use crate::usage::Reservation;
use turnpike_http::{BodyError, Presence};
use turnpike_mapping::cost_scanner::CostScanner;
use turnpike_model::cost::{Cost, CostSource};

/// A request whose plan counts units, or whose reported cost a cache may have to store.
#[derive(Default)]
pub(crate) struct Meter {
    /// `None` for the default cost.
    pub(crate) cost: Option<Arc<CompiledCost>>,
    /// `None` if the plan counts requests, and once the journal has the charge.
    pub(crate) reservation: Option<Reservation>,
    /// `None` until the backend or the cache has responded.
    pub(crate) statement: Option<CostStatement>,
    /// Set while the cost may be in the rest of the body. The body's stream shares it.
    pub(crate) body: Option<Rc<ScannedBody>>,
    /// Whether each piece of the response is of use to the caller, as in a stream of events.
    pub(crate) is_incremental: bool,
    /// Set when a streamed upload has been read to its end.
    pub(crate) upload: Option<Rc<Cell<bool>>>,
    /// Keeps alive the `Presence` that the call has in the place of the caller.
    pub(crate) _caller: Option<Rc<dyn Presence>>,
    /// The watchlist's second in which the caller got the last piece, until it asks for the next one.
    pub(crate) delivered: Option<u32>,
    /// Whether the caller has stopped reading for long enough to cause a timeout in the backend.
    pub(crate) has_stalled: bool,
    /// The units that were counted, once the request has been charged.
    pub(crate) charged: Option<u64>,
}

/// A body that is searched for a cost as it passes.
pub(crate) struct ScannedBody {
    pub(crate) scanner: RefCell<CostScanner>,
    pub(crate) has_ended: Cell<bool>,
}

/// The way in which a request has ended, as far as that decides its price.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Delivery {
    /// The gateway has passed on the whole response.
    Delivered,
    /// The response has ended early, and the caller or a limit on the caller is the cause.
    Interrupted,
    /// The response has ended early, and the backend or the gateway is the cause.
    Broken,
    /// The caller has got an error in the place of the backend's response.
    Failed,
}

impl Delivery {
    /// The delivery of a response whose body has failed.
    pub(crate) fn after(error: &BodyError, meter: Option<&Meter>) -> Self {
        let is_caused_by_caller = meter.is_some_and(|meter| {
            meter.has_stalled || meter.upload.as_ref().is_some_and(|has_ended| !has_ended.get())
        });
        match is_caused_by_caller || matches!(error, BodyError::TooLong { .. }) {
            true => Self::Interrupted,
            false => Self::Broken,
        }
    }
}

/// The price of a request.
#[derive(Debug, PartialEq)]
pub(crate) struct Price {
    pub(crate) units: u64,
    /// Whether the backend should have reported a valid cost, and has not.
    pub(crate) is_missing: bool,
}

impl Meter {
    pub(crate) fn cost(&self) -> &Cost {
        self.cost.as_ref().map_or(Cost::DEFAULT, |compiled| &compiled.cost)
    }

    /// The backend's statement, with all that has passed of the body.
    pub(crate) fn statement(&self) -> Option<CostStatement> {
        let statement = self.statement?;
        let scanned = self.body.as_ref().map(|body| body.scanner.borrow().reported());
        Some(CostStatement { reported: scanned.unwrap_or(statement.reported), ..statement })
    }

    /// Whether the cost may be in a part of the body that has not passed yet.
    pub(crate) fn is_reading(&self) -> bool {
        self.body.as_ref().is_some_and(|body| !body.has_ended.get())
    }

    pub(crate) fn price(&self, delivery: Delivery) -> Price {
        let known = |units| Price { units, is_missing: false };
        let statement =
            self.statement().filter(|it| !it.has_failed && delivery != Delivery::Failed);
        let Some(CostStatement { must_report, reported, .. }) = statement else { return known(0) };
        let (cost, sum) = (self.cost(), reported.sum.unwrap_or(0));
        let is_in_body = matches!(cost.source(), Some(CostSource::Json(_)));
        match (cost, delivery) {
            (_, Delivery::Broken) => known(if is_in_body && self.is_incremental { sum } else { 0 }),
            (Cost::Fixed(units), _) => known(*units),
            _ if !must_report => known(sum),
            (_, Delivery::Interrupted) if self.is_reading() => known(sum.max(cost.reserve())),
            _ if reported.sum.is_some() && !reported.is_invalid => known(sum),
            _ => Price { units: sum.max(cost.reserve()), is_missing: true },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Delivery::{Broken, Delivered, Failed, Interrupted};
    use super::*;
    use turnpike_mapping::cost_scanner::{BodyFraming, ReportedCost};

    #[test]
    fn a_price_follows_from_the_response_and_its_delivery() {
        let (header, json) = ("header=x reserve=50", "json=n reserve=50");
        // The response: its status, its valid sum, and its further properties.
        for (cost, (status, sum, traits), delivery, expected) in [
            ("25", (200, None, ""), Delivered, (25, false)),
            ("25", (404, None, ""), Delivered, (25, false)),
            ("25", (500, None, ""), Delivered, (0, false)),
            ("25", (200, None, ""), Interrupted, (25, false)),
            ("25", (200, None, ""), Broken, (0, false)),
            ("25", (200, None, ""), Failed, (0, false)),
            (header, (200, Some(7), ""), Delivered, (7, false)),
            (header, (200, Some(70), ""), Interrupted, (70, false)),
            (header, (200, Some(0), ""), Delivered, (0, false)),
            (header, (200, None, ""), Delivered, (50, true)),
            (header, (200, Some(7), ""), Broken, (0, false)),
            (header, (400, None, "invalid"), Delivered, (0, false)),
            (header, (400, Some(7), ""), Delivered, (7, false)),
            (header, (500, Some(7), ""), Delivered, (0, false)),
            (json, (200, Some(7), "invalid"), Delivered, (50, true)),
            (json, (200, Some(70), "invalid"), Delivered, (70, true)),
            (json, (200, Some(7), "events"), Broken, (7, false)),
            (json, (200, Some(7), ""), Broken, (0, false)),
            (json, (200, Some(7), ""), Interrupted, (7, false)),
            (json, (200, None, "unread"), Interrupted, (50, false)),
            (json, (400, None, "unread"), Interrupted, (0, false)),
        ] {
            let reported = ReportedCost { sum, is_invalid: traits == "invalid" };
            let (has_failed, must_report) = (status >= 500, status == 200);
            let scanner = RefCell::new(CostScanner::new(BodyFraming::Events));
            let body = Rc::new(ScannedBody { scanner, has_ended: Cell::new(false) });
            let meter = Meter {
                cost: Some(Arc::new(CompiledCost {
                    cost: Cost::parse(cost).unwrap(),
                    paths: None,
                })),
                statement: Some(CostStatement { has_failed, must_report, reported }),
                body: (traits == "unread").then_some(body),
                is_incremental: traits == "events",
                ..Meter::default()
            };
            let Price { units, is_missing } = meter.price(delivery);
            assert_eq!((units, is_missing), expected, "{cost} {status} {traits} {delivery:?}");
        }
    }
}
