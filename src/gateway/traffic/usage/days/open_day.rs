//! Agreement on the day whose quotas are open: a document of the catalog says it, and every claim
//! relies on that document.
//!
//! No node opens a day by its own clock. A node whose calendar says another day than the document
//! asks the voters, and changes the document to what a majority of them says. So a node
//! whose clock is wrong, be it the leader, counts on the same day as all others, whenever its clock
//! was set and however long ago it was compared. A new day begins a moment after midnight, when the
//! first node has asked.
//!
//! Where too few are right for a majority, the day that is open stays. Where a majority is wrong in
//! the same way, quotas follow it, early or late. No day is given out twice even then, because what
//! was used of a day stays recorded.

use super::calendar::{Calendar, Reading};
use super::clocks::{self, ClockReplies, Offset};
use super::day::Day;
use crate::usage::host::Host;
use turnpike_catalog::{Edit, keys};
use turnpike_model::rest::usage::OpenDay;

/// The clocks of the other voters.
pub(crate) trait Voters: Host {
    /// Asks them for their time, to compare it with this reading.
    async fn ask_clocks(&self, reading: Reading) -> ClockReplies;
}

/// Compares clocks with the other nodes, follows the time that a majority agrees on, and opens the
/// day that it is. Returns how far that time is ahead of this node's clock; none where less than a
/// majority answered.
pub(crate) async fn agree<H: Voters>(
    host: &H,
    calendar: &Calendar,
) -> Result<Option<Offset>, turnpike_catalog::Error> {
    let reading = calendar.read();
    let replies = host.ask_clocks(reading).await;
    let has_vote = !replies.is_learner;
    let offsets = replies.answers.iter().map(|(offset, _)| *offset);
    let offsets = offsets.chain(has_vote.then_some(0)).collect();
    let Some(ahead) = clocks::majority(offsets, replies.members, Some(0)) else { return Ok(None) };
    calendar.follow(reading, ahead);
    let own = calendar.today();
    let days = replies.answers.iter().map(|(_, day)| *day).chain(has_vote.then_some(own)).collect();
    open(host, days, replies.members).await?;
    follow(host, calendar);
    Ok(Some(ahead))
}

/// Tells the calendar which day is open.
pub(crate) fn follow(host: &impl Host, calendar: &Calendar) {
    host.read(|documents| {
        if let Ok(found) = documents.get(&keys::open_day()) {
            calendar.set_open_day(found.map_or(0, |found| found.value.day));
        }
    });
}

/// Opens the day that a majority says it is, unless it is open already.
async fn open<H: Voters>(
    host: &H,
    days: Vec<Day>,
    members: usize,
) -> Result<(), turnpike_catalog::Error> {
    let found = host.read(|documents| documents.get(&keys::open_day()))?;
    let known = found.as_ref().map(|found| found.value.day);
    let day = clocks::majority(days, members, known).filter(|day| known != Some(*day));
    let Some(day) = day else { return Ok(()) };
    let key = keys::open_day();
    let edit = match &found {
        Some(found) => Edit::new().update(&key, found, &OpenDay { day }),
        None => Edit::new().create(&key, &OpenDay { day }),
    };
    match host.commit(edit).await {
        // In a conflict another node was faster.
        Ok(_) | Err(turnpike_catalog::Error::Conflict { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}
