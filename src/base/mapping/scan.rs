//! Finds where a JSON string ends or needs an escape, several bytes at a time.

/// Bytes of a long string that are examined at once.
const BLOCK: usize = 32;

/// Returns the offset of the next quote, backslash or control character, or of the end. Examines
/// eight bytes at once: most strings are short, so a loop over bytes would mostly spend its time on
/// finding the end.
#[inline(always)]
pub(crate) fn end_of_plain(text: &[u8], from: usize) -> usize {
    match text[from..].first_chunk().and_then(end_in_block) {
        Some(end) => from + end,
        None => from + end_of_long(&text[from..]),
    }
}

#[inline(always)]
fn end_in_block(block: &[u8; BLOCK]) -> Option<usize> {
    const EACH: u64 = 0x0101_0101_0101_0101;
    for (number, bytes) in block.as_chunks().0.iter().enumerate() {
        let bytes = u64::from_le_bytes(*bytes);
        // Sets the high bit of each ASCII byte that is less than `than` once `flip` is applied.
        // Behind the first such byte the bit may be set wrongly, which does not matter.
        let less = |flip: u8, than: u8| {
            (bytes ^ (EACH * u64::from(flip))).wrapping_sub(EACH * u64::from(than))
        };
        // The quote changes places with the space, and so follows the control characters.
        let ends = (less(b'"' ^ b' ', b' ' + 1) | less(b'\\', 1)) & !bytes & (EACH * 0x80);
        if ends != 0 {
            return Some(number * 8 + ends.trailing_zeros() as usize / 8);
        }
    }
    None
}

/// The same for a string that is long, or near the end of the text.
#[inline(never)]
fn end_of_long(text: &[u8]) -> usize {
    let is_end = |byte: u8| (byte == b'"') | (byte == b'\\') | (byte < b' ');
    // Without a branch for each byte, the compiler uses vector instructions.
    let has_end = |block: &[u8; BLOCK]| block.iter().fold(false, |any, byte| any | is_end(*byte));
    let (blocks, rest) = text.as_chunks();
    match blocks.iter().position(has_end) {
        Some(block) => block * BLOCK + end_in_block(&blocks[block]).expect("the block has an end"),
        None => blocks.len() * BLOCK + rest.iter().take_while(|byte| !is_end(**byte)).count(),
    }
}
