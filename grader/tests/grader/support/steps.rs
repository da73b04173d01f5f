//! A chapter in steps, for the toy course.

use super::Course;

pub const CHAPTER: &str = "docs/src/chapter-1.md";

/// The toy's first chapter, in steps.
pub const TEXT: &str = "# A map

## Step 1: Put a pair

### Putting *things* into `it`

| hole | what it does |
|---|---|
| `1.put` | stores |

## Step 2: Get it back

### Reading

### Reading

| `self.pairs` | is not a hole |
| `1.get` | reads |

## Checkpoint

| `1.put` | is outside of the steps |
";

pub fn with_steps(course: Course) -> Course {
    course.write(CHAPTER, TEXT);
    course
}
