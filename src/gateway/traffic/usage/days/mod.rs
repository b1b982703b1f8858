//! The day that quotas count, on which the nodes agree whatever their clocks say.

pub(super) mod calendar;
pub(super) mod clocks;
pub(super) mod day;
pub(super) mod open_day;
