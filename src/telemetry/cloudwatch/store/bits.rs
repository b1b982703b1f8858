//! Numbers in as few bits as their size needs (exponential Golomb codes), lowest bits first.

/// Whole numbers below this are written as such. All of them are exact as `f64`.
const WHOLE: f64 = (1_u64 << 53) as f64;

/// Whether a number is whole, not negative, and small enough for [`Writer::code`].
pub(super) fn is_whole(number: f64) -> bool {
    number < WHOLE && (number as u64) as f64 == number
}

/// Follows the size of the last numbers, so that the next gets a code that suits it.
#[derive(Default)]
pub(super) struct Scale(u64);

impl Scale {
    fn order(&self) -> u32 {
        (self.0 / 5).checked_ilog2().unwrap_or(0)
    }

    /// Keeps about four times the mean.
    fn note(&mut self, number: u64) {
        self.0 = (self.0 - self.0 / 4).saturating_add(number);
    }
}

#[derive(Default)]
pub(super) struct Writer {
    bytes: Vec<u8>,
    waiting: u128,
    length: u32,
}

impl Writer {
    /// The lowest `length` bits of a number, at most 64.
    fn bits(&mut self, number: u64, length: u32) {
        self.waiting |= (u128::from(number) & ((1 << length) - 1)) << self.length;
        self.length += length;
        if self.length >= 64 {
            self.bytes.extend((self.waiting as u64).to_le_bytes());
            (self.waiting, self.length) = (self.waiting >> 64, self.length - 64);
        }
    }

    /// Writes a flag, and returns it.
    pub(super) fn flag(&mut self, flag: bool) -> bool {
        self.bits(flag.into(), 1);
        flag
    }

    /// A number below 2⁶³, best if it has about `order` bits.
    pub(super) fn code(&mut self, number: u64, order: u32) {
        let shifted = number + (1 << order);
        let zeros = shifted.ilog2() - order;
        self.bits(1 << zeros, zeros + 1);
        self.bits(shifted, zeros + order);
    }

    /// One of a series of numbers of similar size.
    pub(super) fn scaled(&mut self, number: u64, scale: &mut Scale) {
        self.code(number, scale.order());
        scale.note(number);
    }

    /// Any number, exactly.
    pub(super) fn real(&mut self, number: f64, order: u32) {
        match self.flag(is_whole(number)) {
            true => self.code(number as u64, order),
            false => self.bits(number.to_bits(), 64),
        }
    }

    pub(super) fn finish(mut self) -> Vec<u8> {
        self.bytes.extend(&self.waiting.to_le_bytes()[..self.length.div_ceil(8) as usize]);
        self.bytes
    }
}

/// Reads what the [`Writer`]'s functions of the same names wrote; `None` if it is not there.
pub(super) struct Reader<'a> {
    bytes: &'a [u8],
    waiting: u128,
    length: u32,
}

impl<'a> Reader<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, waiting: 0, length: 0 }
    }

    fn fill(&mut self) {
        while self.length < 64
            && let Some(byte) = self.bytes.split_off_first()
        {
            self.waiting |= u128::from(*byte) << self.length;
            self.length += 8;
        }
    }

    fn bits(&mut self, length: u32) -> Option<u64> {
        self.fill();
        self.length = self.length.checked_sub(length)?;
        let number = self.waiting & ((1 << length) - 1);
        self.waiting >>= length;
        Some(number as u64)
    }

    pub(super) fn flag(&mut self) -> Option<bool> {
        Some(self.bits(1)? == 1)
    }

    pub(super) fn code(&mut self, order: u32) -> Option<u64> {
        self.fill();
        let zeros = self.waiting.trailing_zeros();
        let highest = 1_u64.checked_shl(zeros + order)?;
        self.bits(zeros + 1)?;
        Some((highest | self.bits(zeros + order)?) - (1 << order))
    }

    pub(super) fn scaled(&mut self, scale: &mut Scale) -> Option<u64> {
        self.code(scale.order()).inspect(|number| scale.note(*number))
    }

    pub(super) fn real(&mut self, order: u32) -> Option<f64> {
        Some(if self.flag()? { self.code(order)? as f64 } else { f64::from_bits(self.bits(64)?) })
    }
}
