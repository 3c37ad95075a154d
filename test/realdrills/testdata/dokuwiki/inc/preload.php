<?php
// Each installation has its own configuration and sessions, instead of the system's.
define('DOKU_CONF', dirname(__DIR__) . '/conf/');
ini_set('session.save_path', dirname(__DIR__) . '/sessions');
