//! Creates test messages: with a single field, with all fields, and with random fields from a seed.
//!
//! They are built from the descriptors, so no field can be forgotten. The values reveal a
//! difference of types: numbers that need all their bits, negative numbers for signed types, and
//! bytes that are not valid UTF-8. Each value is used only once, so swapped fields are found, too.

use prost_reflect::{
    DynamicMessage, EnumDescriptor, FieldDescriptor, Kind, MapKey, MessageDescriptor, Value,
};
use sim_base::rng::Draw;

/// The maximum nesting depth. Messages at this depth stay empty. No kvproto message needs that many
/// levels.
const DEEPEST: u32 = 12;

/// Returns one message per field, with only that field set. An enum field gets one message per
/// value (except 0, which is not encoded), and one with an unknown value.
pub fn each_field(message: &MessageDescriptor) -> Vec<(FieldDescriptor, DynamicMessage)> {
    let mut samples = Vec::new();
    for field in message.fields() {
        for variant in 0..variants(&field) {
            let mut filler = Filler::new(variant);
            let mut sample = DynamicMessage::new(message.clone());
            sample.set_field(&field, filler.field(&field, 0));
            samples.push((field.clone(), sample));
        }
        if let (Kind::Enum(_), false) = (field.kind(), field.is_list()) {
            let mut sample = DynamicMessage::new(message.clone());
            sample.set_field(&field, Value::EnumNumber(77_777));
            samples.push((field.clone(), sample));
        }
    }
    samples
}

/// Returns messages with every field set. There are enough of them to contain each enum value and
/// each arm of a oneof.
pub fn everything(message: &MessageDescriptor) -> Vec<DynamicMessage> {
    let fields = message.fields().map(|field| variants(&field));
    let arms = message.oneofs().map(|oneof| oneof.fields().count());
    let turns = fields.chain(arms).max().unwrap_or(1);
    (0..turns).map(|turn| Filler::new(turn).message(message, 0)).collect()
}

/// Returns a message with some fields set. The same seed gives the same message.
pub fn random(message: &MessageDescriptor, seed: u64) -> DynamicMessage {
    Random(Draw::new(seed)).message(message, 0)
}

fn variants(field: &FieldDescriptor) -> usize {
    match field.kind() {
        Kind::Enum(kind) => kind.values().len(),
        _ => 1,
    }
}

/// Sets every field, each to a different value.
struct Filler {
    /// Selects the enum values and the arms of oneofs.
    turn: usize,
    count: u64,
}

impl Filler {
    fn new(turn: usize) -> Filler {
        Filler { turn, count: 0 }
    }

    fn message(&mut self, message: &MessageDescriptor, depth: u32) -> DynamicMessage {
        let mut filled = DynamicMessage::new(message.clone());
        if depth == DEEPEST {
            return filled;
        }
        for field in message.fields() {
            let its_turn = field.containing_oneof().is_none_or(|oneof| {
                let arms = oneof.fields().count();
                oneof.fields().position(|arm| arm == field) == Some(self.turn % arms)
            });
            if its_turn {
                filled.set_field(&field, self.field(&field, depth));
            }
        }
        filled
    }

    fn field(&mut self, field: &FieldDescriptor, depth: u32) -> Value {
        if let Kind::Message(entry) = field.kind()
            && field.is_map()
        {
            let pairs = (0..2).map(|_| {
                let key = map_key(self.value(&entry.map_entry_key_field().kind(), depth));
                (key, self.value(&entry.map_entry_value_field().kind(), depth))
            });
            return Value::Map(pairs.collect());
        }
        if let (Kind::Enum(kind), true) = (field.kind(), field.is_list()) {
            return Value::List(numbers(&kind).map(Value::EnumNumber).collect());
        }
        if field.is_list() {
            return Value::List((0..2).map(|_| self.value(&field.kind(), depth)).collect());
        }
        self.value(&field.kind(), depth)
    }

    fn value(&mut self, kind: &Kind, depth: u32) -> Value {
        self.count += 1;
        let n = self.count;
        let small = u32::try_from(n % 1000).expect("below 1000");
        let signed = i32::try_from(small).expect("below 1000");
        match kind {
            Kind::Double => Value::F64(f64::from(small) + 0.5),
            Kind::Float => Value::F32(0.5),
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Value::I32(i32::MIN + signed),
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => Value::I64(i64::MIN + i64::from(signed)),
            Kind::Uint32 | Kind::Fixed32 => Value::U32(u32::MAX - small),
            Kind::Uint64 | Kind::Fixed64 => Value::U64(u64::MAX - n),
            Kind::Bool => Value::Bool(true),
            Kind::String => Value::String(format!("text {n} \u{e9}\u{1f980}")),
            // No UTF-8 text contains 0xff.
            Kind::Bytes => Value::Bytes(
                format!("bytes {n}").into_bytes().into_iter().chain([0, 0xff]).collect(),
            ),
            Kind::Message(message) => Value::Message(self.message(message, depth + 1)),
            Kind::Enum(kind) => {
                let turn = self.turn % kind.values().len();
                Value::EnumNumber(numbers(kind).nth(turn).expect("within the values"))
            }
        }
    }
}

/// Sets random fields to random values.
struct Random(Draw);

impl Random {
    fn below(&mut self, end: u64) -> usize {
        usize::try_from(self.0.number() % end).expect("ends are small")
    }

    /// Returns mostly extreme values, because encodings differ there.
    fn number(&mut self) -> u64 {
        match self.below(6) {
            0 => 0,
            1 => 1,
            2 => u64::MAX,
            3 => 1 << self.below(64),
            _ => self.0.number(),
        }
    }

    fn message(&mut self, message: &MessageDescriptor, depth: u32) -> DynamicMessage {
        let mut filled = DynamicMessage::new(message.clone());
        if depth == DEEPEST {
            return filled;
        }
        // A later arm of a oneof replaces an earlier one.
        for field in message.fields() {
            if self.below(8) < 5 {
                filled.set_field(&field, self.field(&field, depth));
            }
        }
        filled
    }

    fn field(&mut self, field: &FieldDescriptor, depth: u32) -> Value {
        let many = self.below(4);
        if let Kind::Message(entry) = field.kind()
            && field.is_map()
        {
            let pairs = (0..many).map(|_| {
                let key = map_key(self.value(&entry.map_entry_key_field().kind(), depth));
                (key, self.value(&entry.map_entry_value_field().kind(), depth))
            });
            return Value::Map(pairs.collect());
        }
        if field.is_list() {
            return Value::List((0..many).map(|_| self.value(&field.kind(), depth)).collect());
        }
        self.value(&field.kind(), depth)
    }

    #[allow(clippy::cast_possible_truncation, clippy::cast_possible_wrap)] // any bits will do
    fn value(&mut self, kind: &Kind, depth: u32) -> Value {
        match kind {
            // NaN is left out because it is not equal to itself.
            Kind::Double => Value::F64(f64::from(self.0.number() as u32) / 8.0),
            Kind::Float => Value::F32(f32::from(self.0.number() as u16) / 8.0),
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Value::I32(self.number() as i32),
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => Value::I64(self.number() as i64),
            Kind::Uint32 | Kind::Fixed32 => Value::U32(self.number() as u32),
            Kind::Uint64 | Kind::Fixed64 => Value::U64(self.number()),
            Kind::Bool => Value::Bool(self.below(2) == 0),
            Kind::String => Value::String("\u{e9}".repeat(self.below(20))),
            Kind::Bytes => {
                let bytes: Vec<u8> = (0..self.below(200)).map(|_| self.0.number() as u8).collect();
                Value::Bytes(bytes.into())
            }
            Kind::Message(message) => Value::Message(self.message(message, depth + 1)),
            Kind::Enum(kind) => {
                let which = self.below(kind.values().len() as u64);
                Value::EnumNumber(numbers(kind).nth(which).expect("within the values"))
            }
        }
    }
}

fn numbers(kind: &EnumDescriptor) -> impl Iterator<Item = i32> {
    let numbers: Vec<i32> = kind.values().map(|value| value.number()).collect();
    numbers.into_iter()
}

fn map_key(value: Value) -> MapKey {
    value.into_map_key().expect("protobuf allows nothing else as a key")
}
