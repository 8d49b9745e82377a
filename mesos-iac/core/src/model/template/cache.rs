//! A cache of rendered templates. It saves time because most files are identical on many hosts.

use super::deferred::render_or_defer as render;
use super::source::SourceKey;
use super::{TemplateError, TemplateSource};
use crate::model::Content;
use std::cell::RefCell;
use std::collections::HashMap;

/// Size limit of the cache in bytes. The cache is emptied when it exceeds this limit.
const MAX_CACHE_BYTES: u64 = 8 * 1024 * 1024;

/// Estimated overhead of a cache entry in bytes, excluding its variables and its rendered content.
const ENTRY_OVERHEAD_BYTES: u64 = 256;

/// Number of hosts on which a template may exceed a limit before it is no longer rendered.
const MAX_ENDLESS_RENDERS: usize = 3;

/// The cache key: the identity of a template, and its variables as JSON.
type CacheKey = (SourceKey, Vec<u8>);

#[derive(Default)]
struct Cache {
    contents: HashMap<CacheKey, Content>,
    bytes: u64,
}

thread_local! {
    static CACHE: RefCell<Cache> = RefCell::default();
    /// The templates that have exceeded a limit in the current compilation. `None` outside of a compilation.
    static STOPPED: RefCell<Option<HashMap<SourceKey, Vec<TemplateError>>>> = const { RefCell::new(None) };
}

impl Cache {
    fn insert(&mut self, key: CacheKey, content: &Content) {
        self.bytes += ENTRY_OVERHEAD_BYTES + key.1.len() as u64 + content.plain_length();
        if self.bytes > MAX_CACHE_BYTES {
            *self = Self::default();
        } else {
            self.contents.insert(key, content.clone());
        }
    }
}

/// Renders a template, or returns the cached result if it was already rendered with the same variables.
pub(super) fn render_cached(
    source: &TemplateSource,
    context: &[(&'static str, serde_json::Value)],
) -> Result<Content, TemplateError> {
    let Ok(variables) = serde_json::to_vec(context) else {
        return render(source, context);
    };
    let key = (source.key(), variables);
    if let Some(content) = CACHE.with_borrow(|cache| cache.contents.get(&key).cloned()) {
        return Ok(content);
    }
    let content = unless_endless(source, || render(source, context))?;
    CACHE.with_borrow_mut(|cache| cache.insert(key, &content));
    Ok(content)
}

/// Calls `render`, unless the template has exceeded a limit on several hosts.
pub(super) fn unless_endless(
    source: &TemplateSource,
    render: impl FnOnce() -> Result<Content, TemplateError>,
) -> Result<Content, TemplateError> {
    if let Some(error) = STOPPED.with_borrow(|stopped| {
        stopped
            .as_ref()?
            .get(&source.key())?
            .get(MAX_ENDLESS_RENDERS - 1)
            .cloned()
    }) {
        return Err(error);
    }
    render().inspect_err(|error| {
        if matches!(error, TemplateError::TooLarge { .. }) {
            STOPPED.with_borrow_mut(|stopped| {
                if let Some(stopped) = stopped {
                    stopped.entry(source.key()).or_default().push(error.clone());
                }
            });
        }
    })
}

/// Runs a compilation. A template that exceeds a limit on three hosts then fails on the later hosts at once, because it
/// takes seconds to reach the limit.
pub(crate) fn stopping_endless_templates<T>(compile: impl FnOnce() -> T) -> T {
    crate::model::variables::forget_results();
    let outer = STOPPED.replace(Some(HashMap::new()));
    let result = compile();
    STOPPED.set(outer);
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_depends_on_template_and_variables() {
        const TEXT: &str = "{{ n }}!";
        for (text, n, expected) in [(TEXT, 1, "1!"), (TEXT, 2, "2!"), (&TEXT[..7], 1, "1"), (TEXT, 1, "1!")] {
            let source = TemplateSource {
                name: "t",
                text,
                includes: &[],
            };
            assert_eq!(
                render_cached(&source, &[("n", n.into())]).unwrap(),
                Content::text(expected)
            );
        }
    }

    #[test]
    fn full_cache_is_emptied() {
        let mut cache = Cache::default();
        let content = Content::text("x".repeat(3 * 1024 * 1024));
        let sizes = [0, 1, 2, 3].map(|number| {
            cache.insert((SourceKey::default(), vec![number]), &content);
            cache.contents.len()
        });
        assert_eq!(sizes, [1, 2, 0, 1]);
    }

    #[test]
    fn endless_template_is_given_up_after_three_hosts() {
        let source = TemplateSource {
            name: "t",
            text: "{% for a in range(n) %}{% for b in range(n) %}{% for c in range(n) \
                 %}{{ 'x' * 9999 }}{% endfor %}{% endfor %}{% endfor %}",
            includes: &[],
        };
        let render = |n: u32| render_cached(&source, &[("n", n.into())]);
        stopping_endless_templates(|| {
            assert!(matches!(render(999), Err(TemplateError::TooLarge { .. })));
            assert_eq!(render(0).unwrap(), Content::text(""));
            assert!(render(998).is_err() && render(997).is_err());
            assert!(matches!(render(1), Err(TemplateError::TooLarge { .. })));
        });
        assert!(render(1).is_ok());
    }
}
