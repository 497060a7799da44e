"""The result of a comparison or a trend in the console, in Markdown and as a page. They share their tables."""
