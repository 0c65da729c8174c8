/** A type without its `readonly` modifiers, for building a value field by field. */
export type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };
