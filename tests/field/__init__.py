"""The README's paths on software that we did not write. `.ci/field` runs them; nothing here imports swarmproof."""
