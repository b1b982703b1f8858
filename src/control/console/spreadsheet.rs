//! CSV that is safe to open in a spreadsheet or to print on a terminal.

use turnpike_observe::log_event::is_control;

/// Writes a table as CSV. A cell that would be read as a formula gets a leading `'`, and control
/// characters other than line feeds and tabs become U+FFFD.
pub fn csv(head: &[&str], rows: &[Vec<String>]) -> std::io::Result<String> {
    let cell = |text: &String| {
        let is_formula = text.starts_with(['\t', '\r', '\n'])
            || text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
        let text = text.replace(|c| is_control(c) && !matches!(c, '\n' | '\t'), "\u{fffd}");
        if is_formula { format!("'{text}") } else { text }
    };
    let mut bytes = Vec::new();
    let mut writer = csv::Writer::from_writer(&mut bytes);
    writer.write_record(head)?;
    rows.iter().try_for_each(|row| writer.write_record(row.iter().map(cell)))?;
    writer.flush()?;
    drop(writer);
    String::from_utf8(bytes).map_err(std::io::Error::other)
}
