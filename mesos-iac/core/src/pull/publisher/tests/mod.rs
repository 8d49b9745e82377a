mod releases;
mod simulations;
