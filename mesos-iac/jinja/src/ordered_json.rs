//! Serializes the variables of a template. Plain JSON would sort the keys of maps, and could not tell an absent
//! `Option` from a null value.

use serde::ser::{self, Serialize};
use serde_json::{Error, Map, Value as Json};

/// The entry of a JSON object that lists its keys in their order. Sorted objects with text as keys lack it.
pub const ORDER_FIELD: &str = "mesos_iac.order";

/// The serialized value, which is `None` for an absent `Option`.
type Serialized = Result<Option<Json>, Error>;

/// Serializes a variable. An `Option` without a value is undefined: the result is `None`, and maps omit it.
///
/// # Errors
/// The value cannot be serialized.
pub fn to_ordered_json<T: Serialize + ?Sized>(value: &T) -> Serialized {
    value.serialize(Serializer { keeps_order: true })
}

/// The name of a newtype struct whose maps always keep their order.
pub const ORDERED_STRUCT: &str = "mesos_iac.ordered";

/// Serializes like [`to_ordered_json`], but sorts the keys outside of an [`ORDERED_STRUCT`].
///
/// # Errors
/// The value cannot be serialized.
pub fn to_sorted_json<T: Serialize + ?Sized>(value: &T) -> Serialized {
    value.serialize(Serializer { keeps_order: false })
}

pub(crate) fn key_text(key: &Json) -> String {
    key.as_str().map_or_else(|| key.to_string(), ToOwned::to_owned)
}

#[derive(Clone, Copy, Default)]
struct Serializer {
    keeps_order: bool,
}

#[derive(Default)]
struct Collector {
    serializer: Serializer,
    /// The variant of an enum, which becomes the only key of an enclosing object.
    variant: Option<&'static str>,
    keys: Vec<Json>,
    items: Vec<Json>,
}

impl Collector {
    fn new(serializer: Serializer, variant: Option<&'static str>) -> Self {
        Self {
            serializer,
            variant,
            ..Self::default()
        }
    }

    fn add_entry<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        match value.serialize(self.serializer)? {
            Some(json) => self.items.push(json),
            None => drop(self.keys.pop()),
        }
        Ok(())
    }

    fn finish(self, is_map: bool) -> Json {
        let json = if is_map {
            let mut map: Map<_, _> = self.keys.iter().map(key_text).zip(self.items).collect();
            if self.serializer.keeps_order
                && !map
                    .keys()
                    .map(|key| Some(key.as_str()))
                    .eq(self.keys.iter().map(Json::as_str))
            {
                map.insert(ORDER_FIELD.to_owned(), self.keys.into());
            }
            Json::Object(map)
        } else {
            Json::Array(self.items)
        };
        match self.variant {
            Some(variant) => Json::from_iter([(variant, json)]),
            None => json,
        }
    }
}

macro_rules! serialize_scalars {
    ($($method:ident($type:ty)),*) => {
        $(fn $method(self, value: $type) -> Serialized { serde_json::value::Serializer.$method(value).map(Some) })*
    };
}

impl ser::Serializer for Serializer {
    type Ok = Option<Json>;
    type Error = Error;
    type SerializeSeq = Collector;
    type SerializeTuple = Collector;
    type SerializeTupleStruct = Collector;
    type SerializeTupleVariant = Collector;
    type SerializeMap = Collector;
    type SerializeStruct = Collector;
    type SerializeStructVariant = Collector;

    serialize_scalars!(
        serialize_bool(bool),
        serialize_i8(i8),
        serialize_i16(i16),
        serialize_i32(i32),
        serialize_i64(i64),
        serialize_i128(i128),
        serialize_u8(u8),
        serialize_u16(u16),
        serialize_u32(u32),
        serialize_u64(u64),
        serialize_u128(u128),
        serialize_f64(f64),
        serialize_char(char),
        serialize_str(&str),
        serialize_bytes(&[u8]),
        serialize_unit_struct(&'static str)
    );

    fn serialize_f32(self, value: f32) -> Serialized {
        // Widening 0.1 directly would give 0.10000000149011612.
        self.serialize_f64(value.to_string().parse().unwrap_or(f64::NAN))
    }

    fn serialize_none(self) -> Serialized {
        Ok(None)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Serialized {
        Ok(Some(value.serialize(self)?.into()))
    }

    fn serialize_unit(self) -> Serialized {
        Ok(Some(Json::Null))
    }

    fn serialize_unit_variant(self, _: &'static str, _: u32, variant: &'static str) -> Serialized {
        Ok(Some(variant.into()))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &'static str, value: &T) -> Serialized {
        value.serialize(Self {
            keeps_order: self.keeps_order || name == ORDERED_STRUCT,
        })
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Serialized {
        Ok(Some(Json::from_iter([(variant, value.serialize(self)?)])))
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Collector, Error> {
        Ok(Collector::new(self, None))
    }

    fn serialize_tuple(self, _: usize) -> Result<Collector, Error> {
        Ok(Collector::new(self, None))
    }

    fn serialize_tuple_struct(self, _: &'static str, _: usize) -> Result<Collector, Error> {
        Ok(Collector::new(self, None))
    }

    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Collector, Error> {
        Ok(Collector::new(self, Some(variant)))
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Collector, Error> {
        Ok(Collector::new(self, None))
    }

    fn serialize_struct(self, _: &'static str, _: usize) -> Result<Collector, Error> {
        Ok(Collector::new(self, None))
    }

    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Collector, Error> {
        Ok(Collector::new(self, Some(variant)))
    }
}

macro_rules! collect_items {
    ($($trait:ident::$method:ident),*) => {$(
        impl ser::$trait for Collector {
            type Ok = Option<Json>;
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
                self.items.push(value.serialize(self.serializer)?.into());
                Ok(())
            }

            fn end(self) -> Serialized {
                Ok(Some(self.finish(false)))
            }
        }
    )*};
}

collect_items!(
    SerializeSeq::serialize_element,
    SerializeTuple::serialize_element,
    SerializeTupleStruct::serialize_field,
    SerializeTupleVariant::serialize_field
);

macro_rules! collect_fields {
    ($($trait:ident),*) => {$(
        impl ser::$trait for Collector {
            type Ok = Option<Json>;
            type Error = Error;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result<(), Error> {
                self.keys.push(name.into());
                self.add_entry(value)
            }

            fn end(self) -> Serialized {
                Ok(Some(self.finish(true)))
            }
        }
    )*};
}

collect_fields!(SerializeStruct, SerializeStructVariant);

impl ser::SerializeMap for Collector {
    type Ok = Option<Json>;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        let key = Json::from(to_ordered_json(key)?);
        if key.is_array() || key.is_object() {
            return Err(ser::Error::custom("a key must be text or a number"));
        }
        self.keys.push(key);
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        self.add_entry(value)
    }

    fn end(self) -> Serialized {
        Ok(Some(self.finish(true)))
    }
}
