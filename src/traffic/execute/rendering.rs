//! Renders templates without keeping other requests waiting.

use std::borrow::Cow;
use std::rc::Rc;
use std::sync::Arc;

use corosensei::stack::DefaultStack;
use corosensei::{Coroutine, CoroutineResult};
use tokio::sync::Semaphore;

use super::state::{Context, Overrides};
use super::transform::content::Content;
use super::transform::templates;
use turnpike_mapping::document::Document;
use turnpike_mapping::template::Template;

/// Length of a body from which on its template may take long, in bytes.
const LONG: usize = 64 * 1024;
/// Size of the stack for such a template, in bytes. Only what is used takes memory.
const STACK: usize = 2 * 1024 * 1024;
/// Maximum number of such templates that a thread renders at once. Each takes a stack, a parsed body
/// and its output, which no budget counts. Those that wait hold only their charged bodies.
const MAX_AT_ONCE: usize = 4;

thread_local! {
    static FREE: Rc<Semaphore> = Rc::new(Semaphore::new(MAX_AT_ONCE));
}

/// Renders a template for a body, see [`templates::render`]. A template over a long body pauses now
/// and then, and the thread serves other requests. It has a stack of its own for that, because what
/// templates work with can't go to another thread.
pub(super) async fn render<'t>(
    template: &'t Arc<Template>,
    content: &Content,
    document: Option<Rc<Document>>,
    context: &Rc<Context>,
    overrides: &mut Option<Overrides>,
) -> Result<Cow<'t, str>, String> {
    let is_long = content.bytes.len() >= LONG && matches!(**template, Template::Velocity(_));
    if !is_long {
        return templates::render(template, content, document, context, overrides, None);
    }
    let free = FREE.with(Rc::clone);
    let _place = Box::pin(free.acquire()).await;
    let Ok(stack) = DefaultStack::new(STACK) else {
        return templates::render(template, content, document, context, overrides, None);
    };
    let (template, content, context) = (Arc::clone(template), content.clone(), Rc::clone(context));
    let mut written = overrides.take();
    let mut rendering = Coroutine::with_stack(stack, move |yielder, ()| {
        let pause = || yielder.suspend(());
        let rendered =
            templates::render(&template, &content, document, &context, &mut written, Some(&pause));
        (rendered.map(Cow::into_owned), written)
    });
    loop {
        match rendering.resume(()) {
            CoroutineResult::Yield(()) => tokio::task::yield_now().await,
            CoroutineResult::Return((rendered, written)) => {
                *overrides = written;
                return rendered.map(Cow::Owned);
            }
        }
    }
}
