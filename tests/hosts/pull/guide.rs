//! Checks the output that the guides quote from the lab.
