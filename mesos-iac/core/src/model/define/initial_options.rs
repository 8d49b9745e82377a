//! Lets a matcher distinguish the options that a test has set from the defaults of a builder.

/// The state in which a derived builder starts.
#[derive(Debug, Clone)]
#[cfg_attr(not(feature = "testing"), expect(dead_code, reason = "only matchers read the state"))]
pub struct InitialOptions<R> {
    pub(crate) resource: Box<R>,
    /// The names of the fields. That of an argument is empty.
    fields: &'static [&'static str],
    /// A bit for each field whose generated method was called.
    touched: u64,
}

impl<R> InitialOptions<R> {
    /// Keeps a copy of the resource of a new builder.
    pub fn new(resource: &R, fields: &'static [&'static str]) -> Self
    where
        R: Clone,
    {
        Self {
            resource: Box::new(resource.clone()),
            fields,
            touched: 0,
        }
    }

    /// Records a call of the method of a field.
    pub const fn touch(&mut self, position: usize) {
        if position < u64::BITS as usize {
            self.touched |= 1 << position;
        }
    }

    /// Returns each field, and whether its generated method was called. A handwritten method may change it unnoticed.
    #[cfg(feature = "testing")]
    pub(crate) fn fields(&self) -> impl Iterator<Item = (&'static str, bool)> {
        let positions = self.fields.iter().zip(0..u64::BITS);
        positions.map(|(name, position)| (*name, self.touched & (1 << position) != 0))
    }
}
