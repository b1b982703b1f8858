//! Limits the frames per second that complete no message: pings, pongs and fragments.

use std::time::Duration;

use tokio::time::Instant;

/// Maximum number of such frames that are read from one connection in a second. No client needs as
/// many. Without a limit, one that sends nothing else would keep its thread from serving other
/// connections.
const MAX_FRAMES: u32 = 5000;
/// Length of the interval in which frames are counted.
const WINDOW: Duration = Duration::from_secs(1);

/// Counts a connection's frames that complete no message.
#[derive(Debug)]
pub(super) struct FrameLimiter {
    window_start: Instant,
    count: u32,
}

impl FrameLimiter {
    pub(super) fn new(now: Instant) -> Self {
        Self { window_start: now, count: 0 }
    }

    /// Counts frames that were read now.
    pub(super) fn count(&mut self, frames: u32, now: Instant) {
        if frames == 0 {
            return;
        }
        if now >= self.window_start + WINDOW {
            *self = Self::new(now);
        }
        self.count = self.count.saturating_add(frames);
    }

    /// The time until which nothing is read, if the limit is exceeded.
    pub(super) fn paused_until(&self, now: Instant) -> Option<Instant> {
        (self.count > MAX_FRAMES).then(|| self.window_start + WINDOW).filter(|end| now < *end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_pauses_when_the_limit_is_exceeded() {
        let start = Instant::now();
        let mut limiter = FrameLimiter::new(start);
        limiter.count(MAX_FRAMES, start);
        assert_eq!(limiter.paused_until(start), None);
        limiter.count(1, start + WINDOW / 2);
        assert_eq!(limiter.paused_until(start + WINDOW / 2), Some(start + WINDOW));
        assert_eq!(limiter.paused_until(start + WINDOW), None);
        limiter.count(1, start + WINDOW);
        assert_eq!(limiter.paused_until(start + WINDOW), None);
    }
}
