<?php
$conf['title'] = 'Drill site';
$conf['savedir'] = dirname(__DIR__) . '/data';
$conf['useacl'] = 1;
$conf['userewrite'] = 1;
$conf['updatecheck'] = 0;
$conf['dnslookups'] = 0;
