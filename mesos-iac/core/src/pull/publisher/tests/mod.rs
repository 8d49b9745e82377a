mod both_schedulers;
mod releases;
mod simulations;
