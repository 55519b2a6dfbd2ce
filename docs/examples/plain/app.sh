#!/bin/sh
# Stands for any program that reads environment variables and knows nothing of eigenx-tee.
set -eu
echo "Connecting as $DB_USER with a password of ${#DB_PASSWORD} characters"
