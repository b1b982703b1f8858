//! Counts requests in a sliding window.

/// Number of slots that a window is divided into. The current, partial slot comes in addition, so
/// a request counts for the whole window and at most a fifteenth longer.
pub(super) const SLOTS: usize = 15;

/// The requests of one key, by slot. Times are in seconds, or all in another unit.
pub struct Window {
    /// The newest slot comes first.
    counts: [u32; SLOTS + 1],
    total: u32,
    /// The start of the newest slot.
    start: u32,
    slot_seconds: u32,
}

impl Window {
    /// The number of slots in a window.
    pub const SLOTS: u32 = SLOTS as u32;

    /// An empty window.
    pub fn new(slot_seconds: u32, now: u32) -> Self {
        let slot_seconds = slot_seconds.max(1);
        Self { counts: [0; SLOTS + 1], total: 0, start: now - now % slot_seconds, slot_seconds }
    }

    /// Drops expired requests, and returns the number of the others. An earlier time than before
    /// changes nothing, because requests are not counted in the order of their timestamps.
    #[inline]
    pub fn total(&mut self, now: u32) -> u32 {
        if now.saturating_sub(self.start) >= self.slot_seconds {
            self.slide(now);
        }
        self.total
    }

    #[cold]
    fn slide(&mut self, now: u32) {
        let slots = (now - self.start) / self.slot_seconds;
        self.start += slots * self.slot_seconds;
        let expired = self.counts.len().min(slots as usize);
        self.counts.rotate_right(expired);
        self.counts[..expired].fill(0);
        self.total = self.counts.iter().fold(0, |total, count| total.saturating_add(*count));
    }

    /// Counts a request, and returns the new total.
    #[inline]
    pub fn count(&mut self, now: u32) -> u32 {
        self.total = self.total(now).saturating_add(1);
        self.counts[0] = self.counts[0].saturating_add(1);
        self.total
    }

    /// Adds requests that arrived `age` seconds ago.
    pub fn add(&mut self, age: u32, requests: u32, now: u32) {
        self.total(now);
        let slot = self.start.saturating_sub(now.saturating_sub(age)).div_ceil(self.slot_seconds);
        if let Some(count) = self.counts.get_mut(slot as usize) {
            *count = count.saturating_add(requests);
            self.total = self.total.saturating_add(requests);
        }
    }

    /// The newest `requests` as pairs of an age in seconds and a number.
    pub fn newest(&mut self, mut requests: u32, now: u32) -> Vec<(u32, u32)> {
        self.total(now);
        let (elapsed, length) = (now.saturating_sub(self.start), self.slot_seconds);
        let by_age = (0..).zip(self.counts).filter_map(|(slot, count)| {
            let taken = count.min(requests);
            requests -= taken;
            // The middle of a past slot is the best estimate for a node whose slots start elsewhere.
            let age = if slot == 0 { 0 } else { elapsed + slot * length - length / 2 };
            (taken > 0).then_some((age, taken))
        });
        by_age.collect()
    }

    /// The time at which fewer than `limit` of the requests count.
    pub fn below_at(&self, limit: u32) -> u32 {
        let mut totals = self.counts.iter().scan(0_u32, |total, count| {
            *total = total.saturating_add(*count);
            Some(*total)
        });
        let slots = totals.position(|total| total >= limit).map_or(0, |it| self.counts.len() - it);
        self.start + slots as u32 * self.slot_seconds
    }

    /// Orders windows for eviction: by their requests, and then by their latest activity.
    pub(super) fn rank(&mut self, now: u32) -> (u32, usize) {
        (self.total(now), self.counts.iter().rev().rposition(|count| *count > 0).unwrap_or(0))
    }

    /// Follows a clock that was set back, and returns whether any request still counts.
    pub(super) fn is_in_use(&mut self, now: u32) -> bool {
        if self.start.saturating_sub(now) > self.slot_seconds {
            self.start = now - now % self.slot_seconds;
        }
        self.total(now) > 0
    }
}
