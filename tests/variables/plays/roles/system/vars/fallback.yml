flavor: fallback
