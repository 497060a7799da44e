ARG PYTHON_IMAGE=python:3.15-slim
FROM $PYTHON_IMAGE
WORKDIR /shop
COPY requirements.txt ./
RUN pip install --no-cache-dir -r requirements.txt
COPY *.py schema.sql ./
USER nobody
