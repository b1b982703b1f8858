//! Reads the records again that a blocked shard has released.

use std::collections::HashMap;

use super::reader::BUSY;
use super::records::{Format, Record};
use crate::Failure;
use crate::streams::{Page, Position, Stream};

/// Maximum number of empty pages before a record. DynamoDB can return such pages.
const MAX_EMPTY_PAGES: usize = 20;

/// Replaces each released record with a new copy from the shard.
pub(super) async fn reload(
    (stream, shard): (&Stream, &str),
    format: &Format,
    records: &mut [Record],
) -> Result<(), Failure> {
    while let Some(first) = records.iter().position(Record::is_released) {
        let number = records[first].id.clone();
        let page = page_at(stream, shard, &number).await?;
        let mut read = HashMap::new();
        for raw in page.records {
            let record = format.stream_record(shard, raw, &page.memory);
            read.extend(record.map(|record| (record.id.clone(), record)));
        }
        if !read.contains_key(&number) {
            return Err(missing(&number));
        }
        let mut size = 0;
        for record in records.iter_mut().filter(|record| record.is_released()) {
            if let Some(copy) = read.remove(&record.id) {
                size += copy.size;
                *record = copy;
            }
        }
        page.memory.shrink(size);
    }
    Ok(())
}

/// The first page that has records, from a sequence number on.
async fn page_at(stream: &Stream, shard: &str, number: &str) -> Result<Page, Failure> {
    let mut next = stream.iterator(shard, &Position::Record(number.to_owned())).await?;
    for _ in 0..MAX_EMPTY_PAGES {
        let Some(iterator) = next else { break };
        tokio::time::sleep(BUSY).await;
        let page = stream.read(&iterator, 1).await?;
        if !page.records.is_empty() {
            return Ok(page);
        }
        next = page.next;
    }
    Err(missing(number))
}

fn missing(number: &str) -> Failure {
    Failure::new("GetRecords", format!("the shard did not return record {number} again"))
}
