//! The backtracking matcher. It keeps its choices in a list instead of on the stack, and counts its
//! steps, so that no text and no expression can keep it busy.

use super::Error;
use super::node::Place;
use super::program::{Inner, Loop, Program, Set, Step};

/// Maximum number of choices that are kept for backtracking: 24 MB.
const MAX_CHOICES: usize = 1_000_000;
/// The value of a slot without a position.
const UNSET: usize = usize::MAX;

/// A match in progress, or the latest one.
pub(super) struct Matcher<'p, 't> {
    program: &'p Program,
    text: &'t str,
    slots: Vec<usize>,
    choices: Vec<Choice>,
    /// The end of the match before.
    last: usize,
    /// The steps that are left.
    work: u64,
}

/// What can be done differently, or has to be undone first.
#[derive(Clone, Copy)]
enum Choice {
    /// Go on with this step.
    Step { step: u32, at: usize },
    /// Go on with this step after one character less, down to a position.
    Shorter { step: u32, at: usize, least: usize },
    /// Restore the earlier value of a slot.
    Undo { slot: u32, old: usize },
}

/// What follows a step.
enum Next {
    Go(usize, usize),
    Fail,
    Done,
}

impl<'p, 't> Matcher<'p, 't> {
    pub(super) fn new(program: &'p Program, text: &'t str) -> Self {
        let slots = vec![UNSET; program.slots];
        Self { program, text, slots, choices: Vec::new(), last: 0, work: 0 }
    }

    /// The text of a group in the latest match, as its start and end.
    pub(super) fn group(&self, number: usize) -> Option<(usize, usize)> {
        // A back-reference may name a group that does not exist, or one that has started again.
        if number > self.program.groups {
            return None;
        }
        let (start, end) = (self.slots[2 * number], self.slots[2 * number + 1]);
        (start <= end && end != UNSET).then_some((start, end))
    }

    /// Looks for the first match from a position on. `work` is the number of steps that are left.
    pub(super) fn find(&mut self, from: usize, work: &mut u64) -> Result<bool, Error> {
        self.work = *work;
        let found = self.first(from);
        *work = self.work;
        found
    }

    fn first(&mut self, from: usize) -> Result<bool, Error> {
        // Without this, `.{1,4096}$` would take thousands of steps at each position of a long text.
        let reach = self.program.reach.filter(|_| !self.program.is_anchored);
        let too_early = reach.and_then(|reach| self.text[from..].char_indices().nth_back(reach));
        let mut start = too_early.map_or(from, |(at, sign)| from + at + sign.len_utf8());
        // An attempt that fails undoes its changes, so one reset is enough.
        self.slots.fill(UNSET);
        self.choices.clear();
        loop {
            if self.text.len() - start < self.program.shortest {
                return Ok(false);
            }
            if let Some(end) = self.run(0, start, None)? {
                (self.slots[0], self.slots[1], self.last) = (start, end, end);
                return Ok(true);
            }
            match self.after(start) {
                Some((_, next)) if !self.program.is_anchored => start = next,
                _ => return Ok(false),
            }
        }
    }

    /// The character behind a position, and the position behind that.
    fn after(&self, at: usize) -> Option<(char, usize)> {
        let sign = self.text[at..].chars().next()?;
        Some((sign, at + sign.len_utf8()))
    }

    /// The character before a position, and the position before that.
    fn before(&self, at: usize) -> Option<(char, usize)> {
        let sign = self.text[..at].chars().next_back()?;
        Some((sign, at - sign.len_utf8()))
    }

    fn spend(&mut self, steps: u64) -> Result<(), Error> {
        self.work = self.work.checked_sub(steps).ok_or(Error::TooMuchWork)?;
        Ok(())
    }

    fn choose(&mut self, choice: Choice) -> Result<(), Error> {
        if self.choices.len() == MAX_CHOICES {
            return Err(Error::TooMuchWork);
        }
        self.choices.push(choice);
        Ok(())
    }

    /// Sets a slot until the matcher backtracks.
    fn save(&mut self, slot: usize, value: usize) -> Result<(), Error> {
        let old = std::mem::replace(&mut self.slots[slot], value);
        self.choose(Choice::Undo { slot: slot as u32, old })
    }

    /// Matches from a step on, and returns where the match ends; it must be `end`, if there is one.
    /// Expressions are nested less deep than the stack allows.
    fn run(
        &mut self,
        mut step: usize,
        mut at: usize,
        end: Option<usize>,
    ) -> Result<Option<usize>, Error> {
        let bottom = self.choices.len();
        loop {
            self.spend(1)?;
            match self.next(step, at)? {
                Next::Go(next, place) => (step, at) = (next, place),
                Next::Done if end.is_none_or(|end| end == at) => {
                    self.settle(bottom);
                    return Ok(Some(at));
                }
                Next::Done | Next::Fail => match self.back(bottom) {
                    Some(choice) => (step, at) = choice,
                    None => return Ok(None),
                },
            }
        }
    }

    /// Goes back to the latest choice above `bottom`.
    fn back(&mut self, bottom: usize) -> Option<(usize, usize)> {
        while self.choices.len() > bottom {
            match self.choices.pop()? {
                Choice::Step { step, at } => return Some((step as usize, at)),
                Choice::Shorter { step, at, least } => {
                    let (_, shorter) = self.before(at)?;
                    if shorter > least {
                        self.choices.push(Choice::Shorter { step, at: shorter, least });
                    }
                    return Some((step as usize, shorter));
                }
                Choice::Undo { slot, old } => self.slots[slot as usize] = old,
            }
        }
        None
    }

    /// Gives up the choices above `bottom`, but not what has to be undone.
    fn settle(&mut self, bottom: usize) {
        let mut kept = bottom;
        for at in bottom..self.choices.len() {
            if matches!(self.choices[at], Choice::Undo { .. }) {
                self.choices[kept] = self.choices[at];
                kept += 1;
            }
        }
        self.choices.truncate(kept);
    }

    fn next(&mut self, at_step: usize, at: usize) -> Result<Next, Error> {
        let program = self.program;
        let next = at_step + 1;
        let when = |holds: bool| if holds { Next::Go(next, at) } else { Next::Fail };
        Ok(match &program.steps[at_step] {
            Step::One(set) => match self.after(at) {
                Some((sign, behind)) if set.has(sign) => Next::Go(next, behind),
                _ => Next::Fail,
            },
            Step::Run { set, least, most, keeps } => {
                return self.many(set, (*least, *most), *keeps, (next, at));
            }
            Step::At(place) => when(self.is_at(*place, at)),
            Step::Split(first, second) => {
                self.choose(Choice::Step { step: *second as u32, at })?;
                Next::Go(*first, at)
            }
            Step::Jump(to) => Next::Go(*to, at),
            Step::Save(slot) => self.save(*slot, at).map(|()| Next::Go(next, at))?,
            Step::Enter(slot) => self.save(*slot, 0).map(|()| Next::Go(next, at))?,
            Step::Repeat(of) => Next::Go(self.repeat(of, next, at)?, at),
            Step::Iterated { head, of } => Next::Go(self.iterated(of, *head, at)?, at),
            Step::Back { group, folds } => match self.repeated(*group, *folds, at)? {
                Some(behind) => Next::Go(next, behind),
                None => Next::Fail,
            },
            Step::Inner { kind: Inner::Atomic, then } => match self.run(next, at, None)? {
                Some(behind) => Next::Go(*then, behind),
                None => Next::Fail,
            },
            Step::Inner { kind: Inner::Ahead { holds }, then } => {
                match self.run(next, at, None)?.is_some() == *holds {
                    true => Next::Go(*then, at),
                    false => Next::Fail,
                }
            }
            Step::Inner { kind: Inner::Behind { holds, least, most }, then } => {
                match self.is_behind(next, at, (*least, *most))? == *holds {
                    true => Next::Go(*then, at),
                    false => Next::Fail,
                }
            }
            Step::Done => Next::Done,
        })
    }

    /// Chooses between the `body` of a loop and the step after the loop.
    fn repeat(&mut self, of: &Loop, body: usize, at: usize) -> Result<usize, Error> {
        let count = self.slots[of.slot];
        if count < of.least as usize {
            return Ok(body);
        }
        if of.most.is_some_and(|most| count == most as usize) {
            return Ok(of.out);
        }
        let (first, second) = if of.is_lazy { (of.out, body) } else { (body, of.out) };
        self.choose(Choice::Step { step: second as u32, at })?;
        Ok(first)
    }

    /// Counts an iteration, and returns the next step. As in Java, an optional iteration that
    /// consumed nothing ends the loop.
    fn iterated(&mut self, of: &Loop, head: usize, at: usize) -> Result<usize, Error> {
        let count = self.slots[of.slot];
        let is_optional = count >= of.least as usize;
        if is_optional && self.slots[of.slot + 1] == at {
            return Ok(of.out);
        }
        if !is_optional || of.most.is_some() {
            self.save(of.slot, count + 1)?;
        }
        Ok(head)
    }

    /// Takes as many characters of a set as there are.
    fn many(
        &mut self,
        set: &Set,
        (least, most): (u32, u32),
        keeps: bool,
        (next, from): (usize, usize),
    ) -> Result<Next, Error> {
        let (mut at, mut count, mut shortest) = (from, 0, from);
        while count < most
            && let Some((sign, behind)) = self.after(at)
            && set.has(sign)
        {
            at = behind;
            count += 1;
            if count == least {
                shortest = at;
            }
        }
        self.spend(u64::from(count))?;
        if count < least {
            return Ok(Next::Fail);
        }
        if at > shortest && !keeps {
            self.choose(Choice::Shorter { step: next as u32, at, least: shortest })?;
        }
        Ok(Next::Go(next, at))
    }

    /// Whether an inner expression matches a text that ends here; the shortest is tried first.
    fn is_behind(
        &mut self,
        step: usize,
        at: usize,
        (least, most): (usize, usize),
    ) -> Result<bool, Error> {
        let mut start = at;
        for length in 0..=most {
            if length >= least && self.run(step, start, Some(at))?.is_some() {
                return Ok(true);
            }
            self.spend(1)?;
            match self.before(start) {
                Some((_, before)) => start = before,
                None => break,
            }
        }
        Ok(false)
    }

    /// The position behind a repetition of a group's text.
    fn repeated(&mut self, group: usize, folds: bool, at: usize) -> Result<Option<usize>, Error> {
        let Some((start, end)) = self.group(group) else { return Ok(None) };
        self.spend((end - start) as u64)?;
        let (wanted, rest) = (&self.text[start..end], &self.text[at..]);
        if !folds {
            return Ok(rest.starts_with(wanted).then(|| at + wanted.len()));
        }
        let mut found = rest.chars();
        let same = wanted.chars().all(|wanted| {
            found.next().is_some_and(|found| found.to_lowercase().eq(wanted.to_lowercase()))
        });
        Ok(same.then(|| self.text.len() - found.as_str().len()))
    }

    fn is_at(&self, place: Place, at: usize) -> bool {
        let (before, after) = (self.before(at).map(|(sign, _)| sign), self.after(at));
        let after = after.map(|(sign, _)| sign);
        let ends = |sign: char, unix: bool| {
            sign == '\n' || !unix && matches!(sign, '\r' | '\u{85}' | '\u{2028}' | '\u{2029}')
        };
        let splits_end = |unix: bool| !unix && before == Some('\r') && after == Some('\n');
        match place {
            Place::Start => before.is_none(),
            Place::End => after.is_none(),
            Place::LineStart { unix } => {
                after.is_some() && before.is_none_or(|sign| ends(sign, unix)) && !splits_end(unix)
            }
            Place::LineEnd { unix } => {
                after.is_none_or(|sign| ends(sign, unix)) && !splits_end(unix)
            }
            Place::LastLineEnd { unix } => {
                let rest = &self.text[at..];
                let is_last = rest.chars().nth(1).is_none() || rest == "\r\n" && !unix;
                is_last && after.is_none_or(|sign| ends(sign, unix)) && !splits_end(unix)
            }
            Place::WordBoundary => is_word(before) != is_word(after),
            Place::NoWordBoundary => is_word(before) == is_word(after),
            Place::LastMatch => at == self.last,
        }
    }
}

/// Whether a character belongs to a word, by the same table as in the linear engine.
fn is_word(sign: Option<char>) -> bool {
    sign.is_some_and(regex_syntax::is_word_character)
}
