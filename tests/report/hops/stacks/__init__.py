"""Bottlenecks in php-fpm, gunicorn and Node behind nginx, deployed as their manuals say, and the line `waiting`."""
